{{/* The beginning of all names. It is also the label instance, so that clusters in one release select only their own pods. */}}
{{- define "ottla.fullname" -}}
{{- with .Values.fullnameOverride }}{{ . }}{{ else }}{{ .Release.Name }}{{ with .Values.nameOverride }}-{{ . }}{{ end }}{{ end -}}
{{- end -}}

{{- define "ottla.controllers" -}}
{{- with .Values.controllers -}}
{{- if ne (toString .count) "auto" }}{{ .count }}{{ else if or .dedicated (ge (int $.Values.brokers.count) 3) }}3{{ else }}1{{ end -}}
{{- end -}}
{{- end -}}

{{- define "ottla.quorum" -}}
{{ include "ottla.controllers" . }}-{{ ternary "dedicated" "combined" .Values.controllers.dedicated }}
{{- end -}}

{{/* The StatefulSets by role. Each has a headless service of its name. */}}
{{- define "ottla.sets" -}}
{{- $domain := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain -}}
broker:
  name: {{ include "ottla.fullname" . | quote }}
  domain: {{ include "ottla.fullname" . }}.{{ $domain }}
  count: {{ .Values.brokers.count }}
  firstID: 0
{{- if .Values.controllers.dedicated }}
controller:
  name: {{ include "ottla.fullname" . }}-controller
  domain: {{ include "ottla.fullname" . }}-controller.{{ $domain }}
  count: {{ include "ottla.controllers" . }}
  firstID: 1000
{{- end }}
{{- end -}}

{{- define "ottla.voters" -}}
{{- $sets := include "ottla.sets" . | fromYaml -}}
{{- $set := $sets.controller | default $sets.broker -}}
{{- range $i := until (include "ottla.controllers" . | int) -}}
{{ if $i }},{{ end }}{{ add $set.firstID $i }}@{{ $set.name }}-{{ $i }}.{{ $set.domain }}:9093
{{- end -}}
{{- end -}}

{{/* Labels, for use between braces. */}}
{{- define "ottla.labels" -}}
app.kubernetes.io/name: ottla, app.kubernetes.io/instance: {{ include "ottla.fullname" . | quote }}
{{- end -}}

{{- define "ottla.metadata" -}}
namespace: {{ quote .Release.Namespace }}
  labels: { {{ include "ottla.labels" . }} }
{{- end -}}

{{- define "ottla.clientProtocol" -}}
{{ if .Values.auth.secret }}SASL_SSL{{ else if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end -}}

{{- define "ottla.image" -}}
{{ required "image.repository is missing: push the image of 'make dist' to your registry, and name it here" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{- define "ottla.containerSecurity" -}}
{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end -}}

{{/* The API server copies this label from the machine when it binds the pod. */}}
{{- define "ottla.zone" -}}
{name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
{{- end -}}
