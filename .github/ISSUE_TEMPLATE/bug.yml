name: Bug
description: Something does not do what the manual says
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Do not report a vulnerability here: follow [SECURITY.md](../blob/main/SECURITY.md).
        Remove tokens, passwords and private values from what you paste.
  - type: input
    id: version
    attributes:
      label: Version
      description: Of the package, the crate or the server; the commit if you have installed from git.
    validations:
      required: true
  - type: input
    id: runtime
    attributes:
      label: Runtime and system
      placeholder: Node 26.15 on Debian 12
    validations:
      required: true
  - type: input
    id: import
    attributes:
      label: Import
      description: In Rust, the type and the features.
      placeholder: tidecache/cluster
    validations:
      required: true
  - type: input
    id: backend
    attributes:
      label: Backend and its client
      description: For a DistributedCache.
      placeholder: Valkey 9.1 as a cluster, ioredis 6.2
  - type: textarea
    id: program
    attributes:
      label: A small program that shows it
      render: js
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: What happens, and what you expect
      description: With the error's code and message, if there is one.
    validations:
      required: true
