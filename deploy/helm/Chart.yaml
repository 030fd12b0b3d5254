apiVersion: v2
name: murmur
description: A Murmuration agent in each pod, and a StatefulSet for each rack
version: 0.2.0
appVersion: 0.2.0
# What becomes of the volumes of pods that go needs no feature gate from here on.
kubeVersion: '>=1.27.0-0'
