{{/* A hook that runs a script with the image, secrets and settings of the first broker. It takes root, name, hook, seconds and script. */}}
{{- define "ottla.job" -}}
{{- $name := include "ottla.fullname" .root -}}
{{- $pod := (include "ottla.pod" (list .root "broker") | fromYaml).spec -}}
{{- $node := first $pod.containers -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ .name }}-see-its-log
  {{ include "ottla.metadata" .root }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ .seconds }}
  template:
    metadata:
      # The network policy admits these labels. No service selects them.
      labels: { {{ include "ottla.labels" .root }}, app.kubernetes.io/component: check
        {{- range $key, $value := .root.Values.pod.labels }}, {{ quote $key }}: {{ quote $value }}{{ end }} }
      annotations: {{ toJson .root.Values.pod.annotations }}
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      {{- pick $pod "automountServiceAccountToken" "enableServiceLinks" "securityContext" "nodeSelector" "tolerations" "imagePullSecrets" "serviceAccountName" | toYaml | nindent 6 }}
      affinity: {{ pick $pod.affinity "nodeAffinity" | toJson }}
      volumes:
        - {name: data, emptyDir: {}}
        {{- /* The upgrade may be about to create these. */}}
        {{- range $pod.volumes }}
        {{- with .secret | default .configMap }}{{ $_ := set . "optional" true }}{{ end }}
        - {{ toJson . }}
        {{- end }}
      {{- range $node.env }}
      {{- with (.valueFrom).secretKeyRef | default (.valueFrom).configMapKeyRef }}{{ $_ := set . "optional" true }}{{ end }}
      {{- end }}
      containers:
        - name: {{ .name }}
          {{- pick $node "image" "imagePullPolicy" "env" "volumeMounts" "securityContext" "terminationMessagePolicy" | toYaml | nindent 10 }}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 512Mi}}
          command:
            {{- include "ottla.shell" (printf "POD_NAME=%s-0\n%s\n%s" $name (include "ottla.writeSettings" (list .root "broker")) .script) | nindent 12 }}
{{- end -}}

{{/*
Fails if the running cluster cannot change to this revision. A rollback renders nothing, so the script itself
finds out what runs. It needs no working cluster unless brokers leave: the change may be the repair.
*/}}
{{- define "ottla.checkChange" -}}
{{- $sets := include "ottla.sets" . | fromYaml -}}
{{- $count := int .Values.brokers.count -}}
refuse() {
  echo "Nothing was changed. $*"
  [ ! -e /etc/ottla/release/revision ] ||
    echo "If Helm now has a pending rollback, end it: helm rollback {{ .Release.Name }} $(cat /etc/ottla/release/revision) -n {{ .Release.Namespace }} --no-hooks"
  exit 1
}
runs() { timeout 5 nc -z $1 9644 2>/dev/null; }
# A reference may name a secret that this upgrade creates.
why=$(/ottla config unused $settings 2>&1) || echo "$why" | grep -q ' refers to ' || refuse "The nodes would not start: $why"
protocol=$(cat /etc/ottla/release/protocol 2>/dev/null || echo {{ include "ottla.clientProtocol" . }})
if [ $protocol != {{ include "ottla.clientProtocol" . }} ] && runs {{ $sets.broker.domain }}; then
  refuse "A roll cannot turn tls or auth on or off: scale the StatefulSets to 0, and wait until the pods are gone."
fi
brokers=$(cat /etc/ottla/release/brokers 2>/dev/null || echo {{ dig "spec" "replicas" $count (lookup "apps/v1" "StatefulSet" .Release.Namespace $sets.broker.name) }})
while runs {{ $sets.broker.name }}-$brokers.{{ $sets.broker.domain }}; do brokers=$((brokers + 1)); done
if [ $brokers -gt {{ $count }} ]; then
  /ottla broker drained $(seq {{ $count }} $((brokers - 1))) -F $dir/admin.properties || refuse "This revision has only {{ $count }} brokers."
fi
{{- range $sets }}
/ottla container await-roll --timeout 30s $(seq 0 {{ sub .count 1 }} | sed 's|.*|http{{ if $.Values.tls.secret }}s{{ end }}://{{ .name }}-&.{{ .domain }}:9644|') ||
  refuse "Bring that pod back first. If this change is its remedy, add --no-hooks, and delete the pod right afterwards."
{{- end }}
{{- end -}}

{{/* Applies the file at once, and fails if a part is not in effect. It takes the root and the time for retries. */}}
{{- define "ottla.applyNow" -}}
{{- with (first .).Values.auth }}
{{- if and .secret .superUsers -}}
sed '1!d; s/\\/\\\\/g; s/^/basic.auth.user.info={{ first .superUsers }}:/' /etc/ottla/users/{{ first .superUsers }} >>$dir/admin.properties
{{ end }}
{{- end -}}
exec /ottla apply --unattended --execute --timeout {{ last . }} -f $dir/apply.yaml -F $dir/admin.properties
{{- end -}}
