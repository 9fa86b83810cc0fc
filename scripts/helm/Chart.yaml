apiVersion: v2
name: distrikv
description: A distri-kv cluster
type: application
version: 0.10.0
appVersion: "0.10.0"
kubeVersion: ">=1.27.0-0"
