{{- /* brokers.drained is only a claim. Before an upgrade takes running brokers away, this asks the cluster. */ -}}
{{- $v := .Values }}
{{- $name := include "ottla.fullname" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $leaving := untilStep (int $v.brokers.count) (dig "spec" "replicas" 0 $running | int) 1 }}
{{- if $leaving }}
{{- $pod := $running.spec.template.spec }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-drained-see-its-log
  {{ include "ottla.metadata" . }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      # The network policy admits these labels. No service selects them.
      labels: { {{ include "ottla.labels" . }}, app.kubernetes.io/component: check
        {{- range $key, $value := $v.pod.labels }}, {{ quote $key }}: {{ quote $value }}{{ end }} }
      annotations: {{ toJson $v.pod.annotations }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- range $key, $value := pick $pod "securityContext" "nodeSelector" "tolerations" "imagePullSecrets" "serviceAccountName" }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- /* The settings and certificates are those of the brokers that run. */}}
      {{- $volumes := list }}
      {{- range $pod.volumes }}{{ if has .name (list "config" "tls" "ca") }}{{ $volumes = append $volumes . }}{{ end }}{{ end }}
      volumes: {{ toJson $volumes }}
      containers:
        - name: drained
          image: {{ include "ottla.image" . | quote }}
          imagePullPolicy: {{ $v.image.pullPolicy }}
          command: [/ottla, broker, drained, -F, /etc/ottla/config/admin.properties]
          args: {{ toStrings $leaving | toJson }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 512Mi}}
          securityContext: {{ include "ottla.containerSecurity" . }}
          volumeMounts:
            {{- range $volumes }}
            - {name: {{ .name }}, mountPath: /etc/ottla/{{ .name }}, readOnly: true}
            {{- end }}
{{- end }}
