name: Debian
description: Adds to the image of Rust what `cargo xtask` expects of a machine; xtask brings the rest.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        apt-get update
        apt-get install --yes --no-install-recommends procps python3-pip
        # Firefox refuses to start as root if another user owns the home folder.
        chown root "$HOME"
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
    - uses: actions/setup-node@v7
      with:
        node-version: 26
        package-manager-cache: false
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
