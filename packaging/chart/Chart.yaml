apiVersion: v2
name: pd-oncall
description: A self-hosted on-call alerting server
type: application
# packaging/build sets both.
version: 0.0.0
appVersion: latest
