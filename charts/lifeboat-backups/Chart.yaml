apiVersion: v2
name: lifeboat-backups
description: Creates Lifeboat's backup locations and schedules from Helm values. They define where and when this cluster's etcd is backed up.
type: application
# The version of the lifeboat chart whose CRDs values.schema.json was generated from. `make gen` writes it.
version: 0.3.0
kubeVersion: ">=1.32.0-0"
keywords: [etcd, backup, disaster-recovery]
home: https://git.example.org/lifeboat/lifeboat
icon: https://git.example.org/lifeboat/lifeboat/raw/main/charts/lifeboat/icon.svg
sources: [https://git.example.org/lifeboat/lifeboat]
maintainers:
  - {name: The Lifeboat authors, url: https://git.example.org/lifeboat/lifeboat}
