apiVersion: v2
name: stemedb
description: A replicated database of signed claims
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.28.0-0"
keywords: [database, claims, provenance]
