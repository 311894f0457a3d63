apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: "https://10.200.0.1:6443", certificate-authority: /run/kubernetes/certs/ca.pem}}]
users: [{name: admin, user: {token: secret}}]
