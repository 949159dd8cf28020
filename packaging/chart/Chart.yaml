apiVersion: v2
name: pd-oncall
description: A self-hosted on-call alerting server
type: application
# Both versions are set by packaging/build.
version: 0.0.0
appVersion: latest
