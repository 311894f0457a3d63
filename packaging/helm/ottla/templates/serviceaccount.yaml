apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "ottla.fullname" . }}
  {{ include "ottla.metadata" . }}
  annotations: {{ toJson .Values.serviceAccountAnnotations }}
