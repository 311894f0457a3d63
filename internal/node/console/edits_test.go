package console

import (
	"strings"
	"testing"
)

func TestConfigsAreEditedInWords(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=t&config=retention.bytes=1+GiB", 200)
	const page, set = "GET topic/config?name=t&q=retention", "POST do/set-config name=t&config=retention.ms&shown=7+days&value="
	b.expect(set+"7+days", 200, "retention.ms is unchanged")
	b.expect(set+"1+month", 422, `such as "30 days"`)
	b.expect("POST do/alter-topic name=t&confirm=t&set=retention.ms=1h30", 422, `such as "30 days"`)
	b.expect(set+"3", 200, "Nothing is changed yet", "from 7 days to 3 milliseconds can delete records")
	b.expect(set+"3&confirm=u", 422, "nothing was changed")
	b.await(page, 200, "retention.ms Save 604800000 default", "delete after 7 days or beyond 1 GiB a partition")
	b.expect(set+"3+days&confirm=t", 200, "Done", "ottla topic config --set=retention.ms=259200000 t")
	b.await(page, 200, "259200000 topic Reset")
	b.expect(set+"unlimited", 200, "Done", "now unlimited; it was 3 days")
	b.await(page, 200, "-1 topic Reset")
	b.expect("POST do/reset-config name=t&config=retention.ms", 200, "Nothing is changed yet", "from unlimited to ")
	b.expect("POST do/reset-config name=t&config=retention.bytes", 200, "Done", "--delete=retention.bytes")
	b.await("GET ?", 200, "Healthy The cluster is healthy", "Warning", "ottla cluster health")
}

// idIn returns the id of the row of the page Access that has a text.
func (b *browser) idIn(text string) string {
	b.Helper()
	b.await("GET access", 200, text)
	for row := range strings.SplitSeq(b.expect("GET access", 200), "<tr>") {
		if strings.Contains(tags.ReplaceAllString(row, " "), text) {
			return findAll(row, `name="id" value="(\w+)"`)[0]
		}
	}
	return ""
}

// editACLs needs the session of a super user, and ends in that of ann, who may alter the cluster.
func (b *browser) editACLs() {
	const read = " name=bob&permission=allow&operation=read&type=topic"
	b.expect("POST do/create-acl"+read+"&resource=a&pattern=prefixed", 200, "Done", "ottla acl allow --operation=read '--topic=a*' '--host=*' User:bob")
	b.expect("POST do/create-acl"+read+"&resource=a&pattern=literal", 200, "Done")
	b.expect("POST do/create-acl"+read+"&resource=a&pattern=literal&host=192.0.2.1", 200, "Done")
	b.expect("POST do/create-acl"+read+"&resource=a*&pattern=literal", 422, `choose the pattern "prefixed"`)
	b.expect("POST do/create-acl"+read+"&resource=a&pattern=literal&host=example.com", 422, "not an IP address")
	remove := "POST do/delete-acl name=User:bob&id=" + b.idIn("TOPIC a *")
	b.expect(remove, 200, "Nothing is changed yet", "!lock")
	b.expect(remove+"&confirm=User:bob", 200, "Done", "acl delete --permission=allow --operation=read --topic=a '--host=*' User:bob")
	b.await("GET access", 200, "!TOPIC a *", "TOPIC a* *", "TOPIC a 192.0.2.1")
	b.expect(remove+"&confirm=User:bob", 422, "no longer exists")
	change := "POST do/change-acl" + read + "&pattern=prefixed&id=" + b.idIn("TOPIC a* *")
	b.expect(change+"&resource=a", 200, "unchanged")
	b.expect(change+"&resource=b", 200, "Done")
	b.await("GET access", 200, "!TOPIC a* *", "TOPIC b* *")

	const alter = "POST do/create-acl operation=alter&type=cluster&pattern=literal"
	b.expect(alter+"&name=ann&permission=allow&confirm=ann", 200, "Done")
	own := b.idIn("ALTER CLUSTER")
	b.expect("POST login user=ann&secret=s3cret", 200, "Unknown To see the health")
	b.expect("POST do/delete-acl name=User:ann&id="+own, 200, "Nothing is changed yet", "lock yourself out")
	b.expect(alter+"&name=*&permission=deny", 200, "Nothing is changed yet", "lock yourself out")
	b.expect(alter+"&name=bob&permission=deny", 200, "Done")
}

func TestAccessIsEdited(t *testing.T) {
	t.Parallel()
	b := openConsole(t, secured)
	b.expect("POST login user=root&secret=p", 200)
	const create = "POST do/create-user name=ann&password=s3cret&again=s3cret"
	pages := b.expect(create+"2", 422, "differ") + b.expect(create, 200, "ottla user set --password-file=FILE ann")
	b.await("GET access", 200, "ann SCRAM-SHA-256, SCRAM-SHA-512")
	pages += b.expect(create, 422, "exists") + b.expect("POST do/set-password name=bob&confirm=bob&password=s3cret&again=s3cret", 200, "Done")
	if strings.Contains(pages+b.expect("GET node", 200), "s3cret") {
		t.Error("a page or the log has a password")
	}

	b.expect("POST do/set-quota user=bob&client-id=<default>&quota=producer_byte_rate&value=1+MiB", 200, "quota set --default-client-id --user=bob producer_byte_rate=1048576")
	b.expect("POST do/set-quota user=bob&quota=producer_byte_rate&value=1M", 422, `as in "10 MiB"`)
	b.expect("POST do/set-quota user=User:ann&quota=request_percentage&value=5", 200, "write the name without User:")
	b.expect("POST do/set-quota user=bob&quota=producer_byte_rate&value=500", 200)
	quota := b.idIn("producer_byte_rate bob -")
	b.expect("POST do/change-quota value=2+MB&id="+quota, 200, "quota set --user=bob producer_byte_rate=2000000")
	b.await("GET access?q=2+MB", 200, "bob -")
	b.expect("POST do/delete-quota id="+quota, 200, "which was 2 MB")
	b.await("GET access", 200, "bob <default>", "!bob -")

	b.editACLs()
	b.expect("GET user?name=ann", 200, "your own user")
	b.expect("POST do/delete-user name=ann", 200, "Nothing is changed yet", "lock yourself out")
	b.expect("POST do/delete-user name=ann&confirm=ann", 200, "deleted ann")
	b.await("GET access", 401)
	b.expect("POST login user=bob&secret=s3cret", 200)
	for _, action := range []string{
		create, "POST do/set-quota user=bob&quota=request_percentage&value=5", "POST do/delete-user name=root&confirm=root",
		"POST do/create-acl name=bob&permission=allow&operation=all&type=cluster&pattern=literal",
	} {
		b.expect(action, 422, "AUTHORIZATION_FAILED")
	}
}
