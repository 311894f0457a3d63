{{- /* Refuses values that cannot work or would lose data. It renders nothing. */ -}}
{{- $v := .Values }}
{{- $brokers := int $v.brokers.count }}
{{- $name := include "ottla.fullname" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" $name) }}
  {{- fail (printf "the name %s becomes a host name: give the release or fullnameOverride one of at most 40 small letters, digits and inner hyphens that begins with a letter" $name) }}
{{- end }}
{{- if regexMatch "^v?0\\.[1-7]\\.\\d" ($v.image.tag | default "") }}
  {{- fail (printf "image.tag %s is a release before 0.8.0, which this chart cannot run: use the chart of that release" $v.image.tag) }}
{{- end }}
{{- range list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" "ottla/controllers" }}
  {{- if hasKey ($v.pod.labels | default dict) . }}
    {{- fail (printf "pod.labels has %s, which the chart's selectors use: remove it" .) }}
  {{- end }}
{{- end }}
{{- if and (or $v.tls.secretType $v.tls.caSecret) (not $v.tls.secret) }}
  {{- fail "tls.secretType and tls.caSecret need tls.secret: without it TLS is off" }}
{{- end }}
{{- if and (not $v.controllers.dedicated) (gt (include "ottla.controllers" . | int) $brokers) }}
  {{- fail "controllers.count is above brokers.count: add brokers, or set controllers.dedicated=true" }}
{{- end }}
{{- if and $v.auth.secret (not $v.tls.secret) }}
  {{- fail "auth.secret needs tls.secret: the nodes know each other by its certificate" }}
{{- end }}
{{- if and (or $v.auth.users $v.monitoring.secret) (not $v.auth.secret) }}
  {{- fail "auth.users and monitoring.secret need auth.secret: without it nobody logs in" }}
{{- end }}
{{- if and $v.auth.secret $v.monitoring.operator (not $v.monitoring.secret) }}
  {{- fail "with auth.secret Prometheus must log in: set monitoring.secret" }}
{{- end }}
{{- if and (not $v.bucket.url) (or $v.bucket.backup $v.bucket.secret $v.bucket.endpoint $v.bucket.region) }}
  {{- fail "bucket.url is missing" }}
{{- end }}

{{- with $v.auth.clientCertificates }}
  {{- if and .caSecret (not $v.auth.secret) }}
    {{- fail "auth.clientCertificates needs auth.secret: without it anybody may use port 9092" }}
  {{- end }}
  {{- if and .external (not (and .caSecret $v.external.type)) }}
    {{- fail "auth.clientCertificates.external needs auth.clientCertificates.caSecret and external.type" }}
  {{- end }}
{{- end }}

{{- with $v.sso }}
  {{- $login := compact (values (.login | default dict)) }}
  {{- if and (or .issuer .clientId .url .secret .caSecret .groupsClaim $login) (not (and .issuer .clientId .url .secret)) }}
    {{- fail "sso needs issuer, clientId, url and secret" }}
  {{- end }}
  {{- if and .issuer (not $v.auth.secret) }}
    {{- fail "sso needs auth.secret: without ACLs everybody at the provider would have all rights" }}
  {{- end }}
  {{- if and $login (ne (len $login) 3) }}
    {{- fail "sso.login needs clientId, jwksUrl and audience" }}
  {{- end }}
{{- end }}

{{- with $v.external }}
  {{- if and (or .hosts .tlsSecret (.bootstrap).enabled) (not .type) }}
    {{- fail "external.hosts, external.tlsSecret and external.bootstrap need external.type" }}
  {{- end }}
  {{- if and .tlsSecret (not $v.tls.secret) }}
    {{- fail "external.tlsSecret needs tls.secret: without it TLS is off" }}
  {{- end }}
  {{- if and (or (.bootstrap).host (.bootstrap).nodePort) (not .bootstrap.enabled) }}
    {{- fail "external.bootstrap has no effect: set external.bootstrap.enabled=true" }}
  {{- end }}
  {{- if and .type (not $v.auth.secret) (not .insecure) }}
    {{- fail "external.type would let anybody read and delete all topics: set auth.secret, or external.insecure=true" }}
  {{- end }}
  {{- if and .type (or .hosts $v.tls.secret (eq .type "LoadBalancer")) (lt (len .hosts) $brokers) }}
    {{- fail (printf "external.hosts needs a name for each of the %d brokers" $brokers) }}
  {{- end }}
  {{- if and (eq .type "LoadBalancer") (ne (len .hosts) (len (uniq .hosts))) }}
    {{- fail "external.hosts has a name twice: each load balancer needs its own" }}
  {{- end }}
  {{- if and .externalTrafficPolicy (not .type) }}
    {{- fail "external.externalTrafficPolicy has no effect: set external.type" }}
  {{- end }}
  {{- if and .sourceRanges (ne .type "LoadBalancer") }}
    {{- fail "external.sourceRanges works only with external.type=LoadBalancer" }}
  {{- end }}
{{- end }}

{{- range list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "listener.security.protocol.map"
    "inter.broker.listener.name" "controller.listener.names" "controller.quorum.voters" "controller.quorum.bootstrap.servers"
    "log.dir" "log.dirs" "metadata.log.dir" "ottla.http.listener" "ottla.http.tls" "super.users" }}
  {{- if hasKey $v.config . }}
    {{- fail (printf "config has %s, which the chart derives from its other values: remove it" .) }}
  {{- end }}
{{- end }}
{{- if and $v.brokers.rackFromZone (or (hasKey $v.config "broker.rack") (hasKey ($v.pod.labels | default dict) "topology.kubernetes.io/zone")) }}
  {{- fail "brokers.rackFromZone gives each broker its own rack: remove broker.rack from config, and topology.kubernetes.io/zone from pod.labels" }}
{{- end }}
{{- range $key, $value := $v.config }}
  {{- if and (regexMatch "replication\\.factor$|^min\\.insync\\.replicas$" $key) (gt (int $value) $brokers) }}
    {{- fail (printf "config has %s=%v, but brokers.count is %d" $key $value $brokers) }}
  {{- end }}
{{- end }}

{{- /* lookup finds nothing under helm template. A volume outlives its release. */}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $volume := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name) }}
{{- /* Under another name the cluster would start with empty volumes. ottla/chart tells aliases apart. */}}
{{- if and .Release.IsUpgrade (not $running) }}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
    {{- $notes := .metadata.annotations | default dict }}
    {{- if and (hasKey $notes "ottla/count") (eq (get $notes "meta.helm.sh/release-name") $.Release.Name) (has (get $notes "ottla/chart") (list "" $.Chart.Name)) }}
      {{- $old := get .metadata.labels "app.kubernetes.io/instance" }}
      {{- if ne $old $name }}
        {{- fail (printf "the cluster %s cannot be renamed to %s, which would have no data: set fullnameOverride=%s" $old $name $old) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range list (dig "spec" "selector" "matchLabels" dict $running) (dig "metadata" "labels" dict $volume) }}
  {{- $quorum := get . "ottla/controllers" }}
  {{- if and $quorum (ne $quorum (include "ottla.quorum" $)) }}
    {{- fail (printf "the controllers cannot change from %s to %s: set controllers.count and controllers.dedicated as they were, or install another release" $quorum (include "ottla.quorum" $)) }}
  {{- end }}
{{- end }}
{{- with $running }}
  {{- range untilStep $brokers (max .spec.replicas (dig "metadata" "annotations" "ottla/count" 0 .) | int) 1 }}
    {{- if not (has (toString .) (toStrings $v.brokers.drained)) }}
      {{- fail (printf "broker %d would go with its replicas: run 'ottla broker drain %d --execute', then add it to brokers.drained" . .) }}
    {{- end }}
  {{- end }}
  {{- if and (gt (int .spec.replicas) 0) (ne (dig "metadata" "annotations" "ottla/protocol" "" .) (include "ottla.clientProtocol" $)) }}
    {{- fail (printf "a roll cannot turn tls or auth on or off: stop the nodes first with 'kubectl scale statefulset -n %s -l app.kubernetes.io/instance=%s --replicas 0'" $.Release.Namespace $name) }}
  {{- end }}
{{- end }}
{{- range $v.brokers.drained }}
  {{- if lt (int .) $brokers }}
    {{- fail (printf "broker %v is in brokers.drained but would run: lower brokers.count, or take it off the list" .) }}
  {{- end }}
{{- end }}
