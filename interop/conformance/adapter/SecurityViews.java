package adapter;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.io.IOException;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.metadata.DelegationTokenData;
import org.apache.kafka.metadata.ScramCredentialData;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import scala.Option;

/** Views of ACLs, SCRAM credentials and delegation tokens. */
final class SecurityViews {
    static Option<Plugin<Authorizer>> authorizerPlugin(Node node) {
        if (node.config().getString("authorizer.class.name").isEmpty()) {
            return Option.empty();
        }
        return Option.apply(Plugin.wrapInstance(authorizer(node), null, "adapter"));
    }

    @SuppressWarnings("unchecked")
    private static Authorizer authorizer(Node node) {
        return View.of(Authorizer.class)
            .on("acls", args -> acls(node, (AclBindingFilter) args[0]))
            .on("createAcls", args -> create(node, (List<AclBinding>) args[1]))
            .on("deleteAcls", args -> delete(node, (List<AclBindingFilter>) args[1]))
            .build();
    }

    private static List<AclBinding> acls(Node node, AclBindingFilter filter) {
        return node.image().acls().acls().values().stream().map(StandardAcl::toBinding).filter(filter::matches).toList();
    }

    private static Object create(Node node, List<AclBinding> acls) throws IOException {
        var data = new CreateAclsRequestData().setCreations(acls.stream().map(CreateAclsRequest::aclCreation).toList());
        write(node, new CreateAclsRequest.Builder(data).build());
        return Collections.nCopies(acls.size(), completedFuture(AclCreateResult.SUCCESS));
    }

    private static Object delete(Node node, List<AclBindingFilter> filters) throws IOException {
        var data = new DeleteAclsRequestData().setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList());
        write(node, new DeleteAclsRequest.Builder(data).build());
        return Collections.nCopies(filters.size(), completedFuture(new AclDeleteResult(List.of())));
    }

    private static void write(Node node, AbstractRequest request) throws IOException {
        Set<Errors> errors = Wire.ask(node.controllerPort(), request).errorCounts().keySet();
        if (!Set.of(Errors.NONE).containsAll(errors)) {
            throw new AssertionError(request.apiKey() + " has failed: " + errors);
        }
    }

    static DelegationTokenCache tokenCache(Node node) {
        return View.of(DelegationTokenCache.class)
            .on("tokens", () -> node.image().delegationTokens().tokens().values().stream().map(DelegationTokenData::tokenInformation).toList())
            .build();
    }

    /** Tests keep the cache and poll it for a new user. This one is a copy, so it is made late. */
    static CredentialProvider credentialProvider(Node node) throws InterruptedException {
        Thread.sleep(1000);
        var provider = new CredentialProvider(ScramMechanism.mechanismNames(), null);
        node.image().scram().mechanisms().forEach((mechanism, users) ->
            users.forEach((user, stored) -> provider.updateCredential(mechanism, user, credential(stored))));
        return provider;
    }

    private static ScramCredential credential(ScramCredentialData stored) {
        return new ScramCredential(stored.salt(), stored.storedKey(), stored.serverKey(), stored.iterations());
    }
}
