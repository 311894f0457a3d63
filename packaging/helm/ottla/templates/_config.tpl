{{- define "ottla.stores" -}}
ssl.keystore.type=PEM
ssl.keystore.location=/etc/ottla/tls/{{ if .Values.tls.secretType }}tls.key{{ else }}tls-combined.pem{{ end }}
ssl.truststore.type=PEM
ssl.truststore.location=/etc/ottla/{{ if .Values.tls.caSecret }}ca{{ else }}tls{{ end }}/ca.crt
{{- end -}}

{{/* The settings of all nodes. Those of .Values.config come last, and win. */}}
{{- define "ottla.common" -}}
{{- $nodes := ternary "PLAINTEXT" "SSL" (empty .Values.tls.secret) -}}
{{- $clients := include "ottla.clientProtocol" . -}}
{{- $certificates := .Values.auth.clientCertificates | default dict -}}
log.dirs=/var/lib/kafka/data/log
controller.listener.names=CONTROLLER
inter.broker.listener.name=INTERNAL
listener.security.protocol.map=CONTROLLER:{{ $nodes }},INTERNAL:{{ $nodes }},CLIENT:{{ $clients }},EXTERNAL:{{ if $certificates.external }}SSL{{ else }}{{ $clients }}{{ end }}
{{- if $certificates.caSecret }},MTLS:SSL{{ end }}
ottla.http.listener=:9644
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
{{- if ge (int .Values.brokers.count) 3 }}
default.replication.factor=3
min.insync.replicas=2
{{- end }}
{{- if .Values.tls.secret }}
{{ include "ottla.stores" . }}
listener.name.controller.ssl.client.auth=required
listener.name.internal.ssl.client.auth=required
ottla.http.tls=true
{{- end }}
{{- if .Values.auth.secret }}
sasl.enabled.mechanisms=SCRAM-SHA-512{{ if ((.Values.sso).login).clientId }},OAUTHBEARER{{ end }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:{{ .Values.tls.nodeSubject | replace "\\" "\\\\" }}{{ range .Values.auth.superUsers }};User:{{ . }}{{ end }}
{{- end }}
{{- with (.Values.sso).groupsClaim }}
ottla.oauthbearer.groups.claim.name={{ . }}
{{- end }}
{{- range $key, $value := .Values.config }}
{{- /* toJson keeps a large number from becoming 6.048e+08. */}}
{{ $key }}={{ if kindIs "string" $value }}{{ $value | replace "\\" "\\\\" | replace "\n" "\\n" }}{{ else }}{{ toJson $value }}{{ end }}
{{- end }}
{{- end -}}

{{- define "ottla.bucket" -}}
{{- with .Values.bucket }}
{{- if .url -}}
ottla.bucket.url={{ .url }}
ottla.bucket.credentials={{ ternary "web-identity" "environment" (empty .secret) }}
ottla.backup.enable={{ .backup }}
{{ with .region }}ottla.bucket.region={{ . }}{{ end }}
{{ with .endpoint }}ottla.bucket.endpoint={{ . }}{{ end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The brokers' single sign-on. After an upgrade with --reuse-values, sso or its defaults may be missing. */}}
{{- define "ottla.sso" -}}
{{- $sso := .Values.sso | default dict -}}
{{- if $sso.issuer }}
ottla.sso.issuer={{ $sso.issuer }}
ottla.sso.client.id={{ $sso.clientId }}
ottla.sso.client.secret=${env:SSO_CLIENT_SECRET}
ottla.sso.console.url={{ $sso.url }}
ottla.sso.cookie.keys=${env:SSO_COOKIE_KEYS}
{{- with $sso.scopes }}
ottla.sso.scopes={{ join "," . }}
{{- end }}
{{- with $sso.nameClaim }}
ottla.sso.name.claim={{ . }}
{{- end }}
{{- if $sso.caSecret }}
ottla.sso.truststore.location=/etc/ottla/sso/ca.crt
{{- end }}
{{- if ($sso.login).clientId }}
ottla.sso.other.client.ids={{ $sso.login.clientId }}
sasl.oauthbearer.jwks.endpoint.url={{ $sso.login.jwksUrl }}
{{- if not (hasKey .Values.config "sasl.oauthbearer.expected.issuer") }}
sasl.oauthbearer.expected.issuer={{ $sso.issuer }}
{{- end }}
sasl.oauthbearer.expected.audience={{ $sso.login.audience }}
{{- if $sso.caSecret }}
{{- range ternary (list "client") (list "client" "external") (empty .Values.external.type) }}
listener.name.{{ . }}.oauthbearer.sasl.jaas.config=OAuthBearerLoginModule required ssl.truststore.location="/etc/ottla/sso/ca.crt";
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The listeners that take certificates of clients, and the one with a certificate of its own. */}}
{{- define "ottla.certificates" -}}
{{- $clients := .Values.auth.clientCertificates | default dict -}}
{{- if $clients.caSecret }}
{{- /* An empty name is refused, so the clients' authority cannot make anybody a node. */}}
{{- $node := regexQuoteMeta .Values.tls.nodeSubject | replace "/" "\\/" }}
{{- $rules := printf "RULE:^%s$//,%s" $node (get .Values.config "ssl.principal.mapping.rules" | default "DEFAULT") }}
{{- range ternary (list "mtls") (list "mtls" "external") (not $clients.external) }}
listener.name.{{ . }}.ssl.client.auth=required
listener.name.{{ . }}.ssl.truststore.location=/etc/ottla/ottla-clients/ca.crt
listener.name.{{ . }}.ssl.principal.mapping.rules={{ $rules | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end }}
{{- if .Values.external.tlsSecret }}
listener.name.external.ssl.keystore.location=/etc/ottla/ottla-external/tls.key
{{- end }}
{{- end -}}

{{/* .Values.apply with the users of the secrets. */}}
{{- define "ottla.apply" -}}
{{- $file := deepCopy .Values.apply -}}
{{- if .Values.auth.secret -}}
  {{- $passwords := dict -}}
  {{- range concat .Values.auth.superUsers .Values.auth.users -}}
    {{- $_ := set $passwords . (print "/etc/ottla/users/" .) -}}
  {{- end -}}
  {{- if .Values.monitoring.secret -}}
    {{- $_ := set $passwords "prometheus" "/etc/ottla/monitoring/password" -}}
    {{- $acl := dict "principal" "User:prometheus" "cluster" true "allow" (list "describe") -}}
    {{- $_ := set $file "acls" (append ($file.acls | default list) $acl) -}}
  {{- end -}}
  {{- range $name, $path := $passwords -}}
    {{- $user := dict "name" $name "mechanisms" (list "SCRAM-SHA-512") "passwordFile" $path -}}
    {{- $_ := set $file "users" (append ($file.users | default list) $user) -}}
  {{- end -}}
{{- end -}}
{{- $file | default (dict "topics" list) | toYaml -}}
{{- end -}}
