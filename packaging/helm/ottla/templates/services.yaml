{{- range $role, $set := include "ottla.sets" . | fromYaml }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $set.name }}
  {{ include "ottla.metadata" $ }}
spec:
  clusterIP: None
  # Nodes must find each other to get ready, and clients must reach a broker whose disk is full.
  publishNotReadyAddresses: true
  selector: { {{ include "ottla.labels" $ }}, app.kubernetes.io/component: {{ $role }} }
  ports:
    {{- if eq $role "broker" }}
    - {name: tcp-client, port: 9092}
    - {name: tcp-internal, port: 9091}
    {{- if ($.Values.auth.clientCertificates).caSecret }}
    - {name: tcp-mtls, port: 9095}
    {{- end }}
    {{- end }}
    - {name: tcp-controller, port: 9093}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ottla.fullname" . }}-http
  {{ include "ottla.metadata" . }}
spec:
  # A login to the console by password lives on one node.
  sessionAffinity: ClientIP
  selector: { {{ include "ottla.labels" . }}, app.kubernetes.io/component: broker }
  ports:
    - {name: web, port: 9644}
---
# Its name exists while some node is ready and not being deleted. Only then does a pod delay its stop.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ottla.fullname" . }}-ready
  {{ include "ottla.metadata" . }}
spec:
  clusterIP: None
  selector: { {{ include "ottla.labels" . }} }
  ports:
    - {name: web, port: 9644}
{{- $external := .Values.external }}
{{- if ($external.bootstrap).enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ottla.fullname" . }}-bootstrap
  {{ include "ottla.metadata" . }}
  annotations: {{ toJson $external.annotations | replace "{host}" ($external.bootstrap.host | default "") }}
spec:
  type: {{ $external.type }}
  {{- with $external.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: { {{ include "ottla.labels" . }}, app.kubernetes.io/component: broker }
  ports:
    - name: tcp-external
      port: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ $external.bootstrap.nodePort | default (sub $external.firstNodePort 1) }}
      {{- end }}
{{- end }}
{{- if $external.type }}
{{- range $i := until (int .Values.brokers.count) }}
{{- $host := "" }}
{{- if lt $i (len $external.hosts) }}{{ $host = index $external.hosts $i }}{{ end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ottla.fullname" $ }}-{{ $i }}-external
  {{ include "ottla.metadata" $ }}
  annotations: {{ toJson $external.annotations | replace "{host}" $host }}
spec:
  type: {{ $external.type }}
  # A broker may lead partitions before its pod is ready.
  publishNotReadyAddresses: true
  {{- with $external.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ include "ottla.fullname" $ }}-{{ $i }}
  ports:
    - name: tcp-external
      port: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $i }}
      {{- end }}
{{- end }}
{{- end }}
