# Traefik in front of the console, the schema registry and records over HTTP of the release ottla in the namespace kafka.
# The secret kafka-example-com has the certificate for browsers. The chart needs tls.secret and auth.secret, and in config:
#
#   ottla.http.hosts: kafka.example.com
#   ottla.http.trusted.proxies: the addresses of Traefik's pods, such as 10.42.7.0/24
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: ottla
  annotations:
    traefik.ingress.kubernetes.io/router.entrypoints: websecure
    traefik.ingress.kubernetes.io/router.tls: "true"
spec:
  ingressClassName: traefik
  tls: [{hosts: [kafka.example.com], secretName: kafka-example-com}]
  rules:
    - host: kafka.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: ottla-ingress, port: {name: https}}
---
apiVersion: v1
kind: Service
metadata:
  name: ottla-ingress
  annotations:
    # The name is that of the namespace, and then that of the object below.
    traefik.ingress.kubernetes.io/service.serverstransport: kafka-ottla@kubernetescrd
    # A session by password and a consumer instance belong to one node.
    traefik.ingress.kubernetes.io/service.sticky.cookie: "true"
    traefik.ingress.kubernetes.io/service.sticky.cookie.secure: "true"
spec:
  selector: {app.kubernetes.io/name: ottla, app.kubernetes.io/instance: ottla, app.kubernetes.io/component: broker}
  ports: [{name: https, port: 9644}]
---
# Traefik calls the pods by their addresses, so it needs a name to check their certificate against.
apiVersion: traefik.io/v1alpha1
kind: ServersTransport
metadata:
  name: ottla
spec:
  serverName: ottla-http.kafka.svc.cluster.local
  rootCAs: [{secret: ottla-tls}]
