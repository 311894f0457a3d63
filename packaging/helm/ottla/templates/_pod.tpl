{{/* The pod of a node. It takes the root and the role. */}}
{{- define "ottla.pod" -}}
{{- $root := first . }}{{ $role := last . }}
{{- $v := $root.Values }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty $v.tls.secret) }}
{{- $set := get (include "ottla.sets" $root | fromYaml) $role }}
{{- $broker := eq $role "broker" }}
{{- $own := ternary $v.brokers $v.controllers $broker }}
{{- $labels := printf "%s, app.kubernetes.io/component: %s" (include "ottla.labels" $root) $role }}
{{- $annotations := $v.pod.annotations | default dict | deepCopy }}
{{- $secrets := dict }}
{{- $image := include "ottla.image" $root }}
{{- $zoned := and $broker $v.brokers.rackFromZone }}
{{- with $v.tls.secret }}
  {{- $files := ternary (list "tls-combined.pem") (list "tls.crt" "tls.key") (empty $v.tls.secretType) }}
  {{- $_ := set $secrets "tls" (concat (ternary (list . "ca.crt") (list .) (empty $v.tls.caSecret)) $files) }}
{{- end }}
{{- with $v.tls.caSecret }}{{ $_ := set $secrets "ca" (list . "ca.crt") }}{{ end }}
{{- if $broker }}
  {{- with ($v.sso).caSecret }}{{ $_ := set $secrets "sso" (list . "ca.crt") }}{{ end }}
  {{- /* With all its keys, so that a new user changes no pod. */}}
  {{- with $v.auth.secret }}{{ $_ := set $secrets "users" (list .) }}{{ end }}
  {{- with ($v.auth.clientCertificates).caSecret }}{{ $_ := set $secrets "ottla-clients" (list . "ca.crt") }}{{ end }}
  {{- with $v.external.tlsSecret }}{{ $_ := set $secrets "ottla-external" (list . "tls.crt" "tls.key") }}{{ end }}
  {{- with $v.monitoring.secret }}{{ $_ := set $secrets "monitoring" (list . "password") }}{{ end }}
{{- end }}
metadata:
  labels: { {{ $labels }}, ottla/controllers: {{ include "ottla.quorum" $root }}
    {{- range $key, $value := $v.pod.labels }}, {{ quote $key }}: {{ quote $value }}{{ end }} }
  annotations: {{ toJson $annotations }}
spec:
  serviceAccountName: {{ include "ottla.fullname" $root }}
  automountServiceAccountToken: false
  # The variables of a service named kafka or ottla would be read as settings.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ add $v.stopWaitSeconds 180 }}
  securityContext: {{ toJson $v.pod.securityContext }}
  {{- range $key, $value := set (pick $v.pod "nodeSelector" "tolerations" "priorityClassName") "imagePullSecrets" $v.image.pullSecrets }}
  {{- if $value }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  {{- include "ottla.placement" (list $v.pod $labels) | nindent 2 }}
  {{- if $zoned }}
  initContainers:
    - name: zone
      image: {{ quote $image }}
      imagePullPolicy: {{ $v.image.pullPolicy }}
      command:
        - sh
        - -c
        - >-
          test -n "$ZONE" || { echo "This pod has no label topology.kubernetes.io/zone. Kubernetes 1.35 and later copy it from
          the machine. Label the machine $MACHINE and delete this pod, or set brokers.rackFromZone=false."; exit 1; }
      env:
        - {{ include "ottla.zone" $root }}
        - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
      terminationMessagePolicy: FallbackToLogsOnError
      resources: {{ toJson $own.resources }}
      securityContext: {{ include "ottla.containerSecurity" $root }}
  {{- end }}
  containers:
    - name: ottla
      image: {{ quote $image }}
      imagePullPolicy: {{ $v.image.pullPolicy }}
      command:
        {{- include "ottla.shell" (include "ottla.start" .) | nindent 8 }}
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: HOST_IP
          valueFrom: {fieldRef: {fieldPath: status.hostIP}}
        {{- if $zoned }}
        - {{ include "ottla.zone" $root }}
        {{- end }}
        {{- if and $broker $v.bucket.secret }}
        {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
        - name: {{ . }}
          valueFrom:
            secretKeyRef: {name: {{ quote $v.bucket.secret }}, key: {{ . }} }
        {{- end }}
        {{- end }}
        {{- if and $broker ($v.sso).secret }}
        {{- range $name, $key := dict "SSO_CLIENT_SECRET" "client-secret" "SSO_COOKIE_KEYS" "cookie-keys" }}
        - name: {{ $name }}
          valueFrom:
            secretKeyRef: {name: {{ quote $v.sso.secret }}, key: {{ $key }} }
        {{- end }}
        {{- end }}
        {{- range $v.pod.env }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - {name: http, containerPort: 9644}
        {{- if $broker }}
        - {name: client, containerPort: 9092}
        {{- end }}
      # A roll and the disruption budget wait until the replicas have caught up. That has no
      # time limit in practice: a kill would only repeat the recovery.
      startupProbe:
        httpGet: {path: "/readyz?synced", port: http, scheme: {{ $scheme }} }
        periodSeconds: 2
        timeoutSeconds: 10
        failureThreshold: 1000000
      readinessProbe:
        httpGet: {path: /readyz, port: http, scheme: {{ $scheme }} }
        periodSeconds: 5
        timeoutSeconds: 10
      livenessProbe:
        httpGet: {path: /livez, port: http, scheme: {{ $scheme }} }
        timeoutSeconds: 10
        failureThreshold: 6
        # A hung process answers neither the hook nor SIGTERM.
        terminationGracePeriodSeconds: 20
      # A roll stops its first pod even if another one is down.
      lifecycle:
        preStop:
          exec:
            command:
              - sh
              - -c
              - exec /ottla container await-stop --timeout {{ int $v.stopWaitSeconds }}s {{ lower $scheme }}://$POD_NAME.{{ $set.domain }}:9644
                --others {{ include "ottla.fullname" $root }}-ready.{{ $root.Release.Namespace }}.svc.{{ $v.clusterDomain }}.
      terminationMessagePolicy: FallbackToLogsOnError
      resources: {{ toJson $own.resources }}
      securityContext: {{ include "ottla.containerSecurity" $root }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/kafka/data}
        - {name: tmp, mountPath: /tmp}
        - {name: config, mountPath: /etc/ottla/config}
        - {name: ottla-release, mountPath: /etc/ottla/release, readOnly: true}
        {{- range keys $secrets | sortAlpha }}
        - {name: {{ . }}, mountPath: /etc/ottla/{{ . }}, readOnly: true}
        {{- end }}
        {{- range $v.pod.volumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - name: tmp
      emptyDir: {}
    - name: config
      emptyDir: {medium: Memory}
    - name: ottla-release
      configMap: {name: {{ include "ottla.fullname" $root }}-release}
    {{- range $volume, $nameAndKeys := $secrets }}
    - name: {{ $volume }}
      secret:
        secretName: {{ first $nameAndKeys | quote }}
        {{- with rest $nameAndKeys }}
        items:
          {{- range . }}
          - {key: {{ quote . }}, path: {{ quote . }} }
          {{- end }}
        {{- end }}
    {{- end }}
    {{- range $v.pod.volumes }}
    - {{ toJson . }}
    {{- end }}
{{- end -}}

{{/* It takes the values below pod, and the labels of a StatefulSet's pods. */}}
{{- define "ottla.placement" -}}
{{- $pod := first . -}}
{{- $own := printf "labelSelector: {matchLabels: {%s}}" (last .) | fromYaml -}}
{{- $term := merge (dict "topologyKey" "kubernetes.io/hostname") $own -}}
{{- $apart := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) -}}
{{- if eq $pod.antiAffinity "required" }}{{ $apart = dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term) }}{{ end -}}
{{- $affinity := $pod.affinity | default dict | deepCopy -}}
{{- range $kind, $terms := $affinity.podAntiAffinity }}{{ $_ := set $apart $kind (concat (get $apart $kind | default list) $terms) }}{{ end -}}
affinity: {{ set $affinity "podAntiAffinity" $apart | toJson }}
topologySpreadConstraints:
{{- range $pod.topologySpreadConstraints | default (list (dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway")) }}
  - {{ ternary . (merge (deepCopy .) $own) (hasKey . "labelSelector") | toJson }}
{{- end }}
{{- end -}}
