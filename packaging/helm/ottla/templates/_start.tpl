{{/*
Shell commands that write the settings of the pod $POD_NAME, and set $settings to the flags that read them.
They take the root and the role. As a part of the pod, the settings stay those of its revision.
They do not list the pods, so scaling restarts none.
*/}}
{{- define "ottla.writeSettings" -}}
{{- $root := first . }}{{ $role := last . -}}
{{- $sets := include "ottla.sets" $root | fromYaml -}}
{{- $set := get $sets $role -}}
dir=/etc/ottla/config n=${POD_NAME##*-} host=$POD_NAME.{{ $set.domain }}
settings="--defaults=$dir/{{ $role }}.properties --config=$dir/$POD_NAME.properties"
ln -sf ../release/apply.yaml $dir/apply.yaml
cat >$dir/admin.properties <<'END'
bootstrap.servers={{ $sets.broker.domain }}:9091
{{- if $root.Values.tls.secret }}
security.protocol=SSL
{{ include "ottla.stores" $root }}
{{- end }}
END
cat >$dir/{{ $role }}.properties <<'END'
{{- if eq $role "broker" }}
{{ print (include "ottla.bucket" $root) (include "ottla.sso" $root) (include "ottla.certificates" $root) | trim }}
{{- end }}
{{ include "ottla.common" $root }}
END
roles= listeners= advertised=
listen() { listeners=$listeners,$1://:$2 advertised=$advertised,$1://${3:-$host:$2}; }
{{- if eq $role "broker" }}
{{ include "ottla.brokerListeners" $root }}
{{- end }}
{{- if eq (eq $role "controller") $root.Values.controllers.dedicated }}
if [ $n -lt {{ include "ottla.controllers" $root }} ]; then roles=$roles,controller; listen CONTROLLER 9093; fi
{{- end }}
cat >$dir/$POD_NAME.properties <<END
node.id=$(({{ $set.firstID }} + n))
process.roles=${roles#,}
listeners=${listeners#,}
advertised.listeners=${advertised#,}
controller.quorum.voters={{ include "ottla.voters" $root }}
{{- if eq $role "broker" }}
{{- $http := printf "%s-http.%s" $set.name $root.Release.Namespace }}
ottla.http.hosts=$host,{{ $set.name }}-http,{{ $http }},{{ $http }}.svc,{{ $http }}.svc.{{ $root.Values.clusterDomain }}
{{- with get $root.Values.config "ottla.http.hosts" }},{{ regexReplaceAll "[$`\\\\]" (toString . | replace "\n" "") "\\$0" }}{{ end }}
{{- end }}
END
{{- end -}}

{{- define "ottla.brokerListeners" -}}
roles=broker
listen CLIENT 9092
listen INTERNAL 9091
{{- if (.Values.auth.clientCertificates).caSecret }}
listen MTLS 9095
{{- end }}
{{- with .Values.external }}
{{- if .type }}
outside={{ if .hosts }}$(echo {{ join "," .hosts }}, | cut -d, -f$((n + 1))){{ else }}$HOST_IP{{ end }}
listen EXTERNAL 9094 "${outside:?external.hosts has no name for this broker}:{{ if eq .type "NodePort" }}$(({{ int .firstNodePort }} + n)){{ else }}9094{{ end }}"
{{- end }}
{{- end }}
{{- end -}}

{{/* The command of a node. It takes the root and the role. */}}
{{- define "ottla.start" -}}
{{- $root := first . -}}
{{ include "ottla.writeSettings" . }}
trap 'exit 0' TERM
[ ! -e /etc/ottla/release/maintenance ] || echo "The node does not start while the release has maintenance=true."
while [ -e /etc/ottla/release/maintenance ]; do sleep 1; done
{{- if eq (include "ottla.controllers" $root) "1" }}
{{- /* No other voter would tell the only one that it has lost its disk. */}}
if {{ $root.Values.controllers.dedicated }} || [ $(cat /etc/ottla/release/brokers) -gt 1 ]; then
  echo ottla.bootstrap.peers={{ (include "ottla.sets" $root | fromYaml).broker.domain }}:9644 >>$dir/$POD_NAME.properties
fi
{{- end }}
exec /ottla serve $settings
{{- if eq (last .) "broker" }} --apply=$dir/apply.yaml --apply-watch --apply-brokers=$(cat /etc/ottla/release/brokers)
  {{- if $root.Values.brokers.rackFromZone }} "--set=broker.rack=$ZONE"{{ end }}
{{- end }} "$@"
{{- end -}}

{{/* The command of a container that runs a script. Kubernetes would expand $(NAME) and $$ in it. */}}
{{- define "ottla.shell" -}}
- sh
- -ec
- |
  {{- replace "$" "$$" . | nindent 2 }}
- sh
{{- end -}}
