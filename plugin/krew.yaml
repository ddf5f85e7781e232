# Manifest for krew, a template: a release fills in address, version and checksums.
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: lifeboat
spec:
  version: v@VERSION@
  homepage: "@ADDRESS@"
  shortDescription: Back up and restore the cluster's etcd
  description: |
    Manages the backups of a self-hosted cluster's etcd. Shows the backup status,
    creates, lists and pins backups, and plans, approves and follows restores.
    Also diagnoses problems with the operator, agents, certificates, clocks, disk
    space and backup locations. Lifeboat must be installed in the cluster.
  caveats: |
    To enable shell completion for `kubectl lifeboat`, create this symbolic link:
      ln -s "$(command -v kubectl-lifeboat)" /usr/local/bin/kubectl_complete-lifeboat
  platforms:
    - selector: {matchLabels: {os: linux, arch: amd64}}
      uri: "@ADDRESS@/releases/download/v@VERSION@/kubectl-lifeboat_@VERSION@_linux_amd64.tar.gz"
      sha256: "@SHA256_LINUX_AMD64@"
      bin: kubectl-lifeboat
    - selector: {matchLabels: {os: linux, arch: arm64}}
      uri: "@ADDRESS@/releases/download/v@VERSION@/kubectl-lifeboat_@VERSION@_linux_arm64.tar.gz"
      sha256: "@SHA256_LINUX_ARM64@"
      bin: kubectl-lifeboat
    - selector: {matchLabels: {os: darwin, arch: amd64}}
      uri: "@ADDRESS@/releases/download/v@VERSION@/kubectl-lifeboat_@VERSION@_darwin_amd64.tar.gz"
      sha256: "@SHA256_DARWIN_AMD64@"
      bin: kubectl-lifeboat
    - selector: {matchLabels: {os: darwin, arch: arm64}}
      uri: "@ADDRESS@/releases/download/v@VERSION@/kubectl-lifeboat_@VERSION@_darwin_arm64.tar.gz"
      sha256: "@SHA256_DARWIN_ARM64@"
      bin: kubectl-lifeboat
    - selector: {matchLabels: {os: windows, arch: amd64}}
      uri: "@ADDRESS@/releases/download/v@VERSION@/kubectl-lifeboat_@VERSION@_windows_amd64.zip"
      sha256: "@SHA256_WINDOWS_AMD64@"
      bin: kubectl-lifeboat.exe
    - selector: {matchLabels: {os: windows, arch: arm64}}
      uri: "@ADDRESS@/releases/download/v@VERSION@/kubectl-lifeboat_@VERSION@_windows_arm64.zip"
      sha256: "@SHA256_WINDOWS_ARM64@"
      bin: kubectl-lifeboat.exe
