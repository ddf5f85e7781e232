apiVersion: v2
name: lifeboat-backups
description: Where the etcd of this cluster is backed up to, and when - locations and schedules of Lifeboat from values.
type: application
# That of the chart lifeboat whose CRDs values.schema.json was made from; `make gen` writes it.
version: 0.3.0
kubeVersion: ">=1.32.0-0"
keywords: [etcd, backup, disaster-recovery]
home: https://git.example.org/lifeboat/lifeboat
icon: https://git.example.org/lifeboat/lifeboat/raw/main/charts/lifeboat/icon.svg
sources: [https://git.example.org/lifeboat/lifeboat]
maintainers:
  - {name: The Lifeboat authors, url: https://git.example.org/lifeboat/lifeboat}
