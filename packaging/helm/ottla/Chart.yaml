apiVersion: v2
name: ottla
description: Apache Kafka as one small program
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.27.0-0"
