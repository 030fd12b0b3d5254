apiVersion: v2
name: murmur
description: A Murmuration cluster with one StatefulSet per rack
version: 0.15.0
appVersion: 0.15.0
# persistentVolumeClaimRetentionPolicy is enabled by default from 1.27.
kubeVersion: '>=1.27.0-0'
