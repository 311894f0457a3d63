apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}
  {{ include "ottla.metadata" . }}
  annotations: {{ toJson .Values.serviceAccountAnnotations }}
