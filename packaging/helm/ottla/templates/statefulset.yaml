{{- range $role, $set := include "ottla.sets" . | fromYaml }}
{{- $own := ternary $.Values.brokers $.Values.controllers (eq $role "broker") }}
{{- $labels := printf "%s, app.kubernetes.io/component: %s" (include "ottla.labels" $) $role }}
{{- $pod := include "ottla.pod" (list $ $role) | trim }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $set.name }}
  {{ include "ottla.metadata" $ }}
  annotations:
    ottla/chart: {{ quote $.Chart.Name }}
    ottla/count: {{ quote $set.count }}
    ottla/pod: {{ sha256sum $pod | quote }}
    ottla/protocol: {{ include "ottla.clientProtocol" $ }}
spec:
  replicas: {{ $set.count }}
  serviceName: {{ $set.name }}
  # No node gets ready without a majority of the controllers.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  # A selector is immutable, so the API server refuses other controllers, also without Helm.
  selector:
    matchLabels: { {{ $labels }}, ottla/controllers: {{ include "ottla.quorum" $ }} }
  template:
    {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $own.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $own.storage.size }} }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $set.name }}
  {{ include "ottla.metadata" $ }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { {{ $labels }} }
{{- end }}
