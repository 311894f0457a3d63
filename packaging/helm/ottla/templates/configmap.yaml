{{- $name := include "ottla.fullname" . -}}
# What changes without a roll. The settings of the nodes are in their pods.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-release
  {{ include "ottla.metadata" . }}
data:
  apply.yaml: |
    {{- include "ottla.apply" . | nindent 4 }}
    ...
  brokers: {{ quote .Values.brokers.count }}
  revision: {{ quote .Release.Revision }}
  protocol: {{ include "ottla.clientProtocol" . }}
  {{- if .Values.maintenance }}
  maintenance: "true"
  {{- end }}
