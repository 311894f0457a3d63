{{- if .Values.monitoring.operator }}
{{- $job := printf "ottla/%s/%s" .Release.Namespace (include "ottla.fullname" .) }}
{{- $labels := merge (printf "{%s}" (include "ottla.labels" .) | fromYaml) .Values.monitoring.labels | toJson }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "ottla.fullname" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $labels }}
spec:
  selector:
    matchLabels: { {{ include "ottla.labels" . }} }
  podMetricsEndpoints:
    - port: http
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $job }} }
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- with .Values.tls.secret }}
      scheme: https
      tlsConfig:
        serverName: {{ (include "ottla.sets" $ | fromYaml).broker.domain }}
        ca:
          secret: {name: {{ $.Values.tls.caSecret | default . | quote }}, key: ca.crt}
      {{- end }}
      {{- with .Values.monitoring.secret }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "ottla.fullname" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $labels }}
spec:
  {{- .Files.Get "files/alerts.yaml" | replace `job=~"ottla.*"` (printf "job=%q" $job) | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.fullname" . }}-dashboard
  namespace: {{ quote .Release.Namespace }}
  labels: { {{ include "ottla.labels" . }}, grafana_dashboard: "1" }
data:
  ottla.json: {{ .Files.Get "files/dashboard.json" | quote }}
{{- end }}
