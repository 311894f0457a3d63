{{- if .Values.networkPolicy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ottla.fullname" . }}
  {{ include "ottla.metadata" . }}
spec:
  podSelector:
    matchLabels: { {{ include "ottla.labels" . }} }
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9092}, {port: 9094}, {port: 9095}, {port: 9644}]
    - ports: [{port: 9091}, {port: 9093}]
      from:
        - podSelector:
            matchLabels: { {{ include "ottla.labels" . }} }
{{- end }}
