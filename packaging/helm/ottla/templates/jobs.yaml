{{- /* Only a real cluster lists kinds. Whoever applies the output of helm template would run the hooks as plain jobs. */ -}}
{{- if .Capabilities.APIVersions.Has "batch/v1/Job" }}
{{- $name := include "ottla.fullname" . }}
{{- $namespace := .Release.Namespace }}
{{- $running := lookup "apps/v1" "StatefulSet" $namespace $name | dig "spec" "replicas" 0 | int }}
{{- $rolls := false }}
{{- range $role, $set := include "ottla.sets" . | fromYaml }}
  {{- $now := lookup "apps/v1" "StatefulSet" $namespace $set.name | dig "metadata" "annotations" "ottla/pod" "" }}
  {{- $rolls = or $rolls (ne $now (include "ottla.pod" (list $ $role) | trim | sha256sum)) }}
{{- end }}
{{- $stopsPods := and (gt $running 0) (or $rolls (gt $running (int .Values.brokers.count))) }}
---
{{ include "ottla.job" (dict "root" . "name" "check" "hook" (ternary "pre-rollback,pre-upgrade" "pre-rollback" $stopsPods) "seconds" 240 "script" (include "ottla.checkChange" .)) }}

{{- $files := lookup "v1" "ConfigMap" $namespace (print $name "-release") }}
{{- $changed := ne (dig "data" "apply.yaml" "topics: []" $files | trim | trimSuffix "\n...") (include "ottla.apply" .) }}
{{- /* A failed job stays, so the same mistake fails the next upgrade too. */}}
{{- $failed := lookup "batch/v1" "Job" $namespace (print $name "-apply-see-its-log") }}
{{- if and $running (or $changed $failed) (not .Values.maintenance) }}
{{- /* An entry may need the new brokers or their new settings. */}}
{{- $retries := ternary "4m" "15s" (or $rolls (lt $running (int .Values.brokers.count))) }}
---
{{ include "ottla.job" (dict "root" . "name" "apply" "hook" "post-upgrade" "seconds" 600 "script" (include "ottla.applyNow" (list . $retries))) }}
{{- end }}
{{- end }}
