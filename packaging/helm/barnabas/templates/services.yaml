# Clients use this service as their bootstrap server.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "barnabas.name" . }}
  labels: {{ include "barnabas.labels" . }}
spec:
  selector: {{ include "barnabas.labels" . }}
  ports:
    - { name: clients, port: 9092 }
---
# This service gives each pod a host name. Controllers need these names before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "barnabas.name" . }}-nodes
  labels: {{ include "barnabas.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "barnabas.labels" . }}
  ports:
    - { name: clients, port: 9092 }
    - { name: controller, port: 9093 }
    - { name: metrics, port: 9464 }
