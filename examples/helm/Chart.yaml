apiVersion: v2
name: peer-ring
description: A decentralised, sharded, replicated key-value store that any Redis client can use
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.30.0-0"
