apiVersion: v2
name: signalbox
description: A Signalbox core cluster with its pipeline
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.30.0-0"
annotations:
  signalbox/feature-level: "10"   # of a new cluster
