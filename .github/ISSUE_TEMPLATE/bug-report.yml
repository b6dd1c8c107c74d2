name: Bug report
description: Folkmoot does not behave as its documentation says
body:
  - type: markdown
    attributes:
      value: |
        Do not report a vulnerability here. The repository's security policy says how to report it privately.
        Remove encryption keys, tokens and passwords from everything that you paste.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include error messages and Folkmoot's warnings in full.
    validations:
      required: true
  - type: textarea
    id: reproduction
    attributes:
      label: Steps to reproduce it
      description: A short program helps most. With `folkmoot/simulator`, a program and its seed reproduce a run exactly.
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of `folkmoot doctor`
      description: >-
        In the project that has Folkmoot installed, run `npx folkmoot doctor` while the problem lasts.
        The command connects to a running agent, or to a service that has called `serveAgent(cluster)` from `folkmoot/agent`.
        If you cannot run it, say why.
      render: text
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Versions and environment
      description: The versions of Folkmoot and Node.js, the operating system or platform, the number of members, and whether some are Serf agents.
    validations:
      required: true
  - type: textarea
    id: options
    attributes:
      label: Options of `Cluster.create()`, or the agent's configuration
      render: text
