name: Prepare
description: Installs what scripts/peers.sh needs in a container of Debian 12. The job must have checked out the repository.

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version-file: .go-version
        cache-dependency-path: "**/go.sum"
    - uses: mamba-org/setup-micromamba@v3 # for MinIO
      with:
        init-shell: none
    - shell: bash
      run: |
        # The checkout belongs to the runner's user.
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        # The image has Python, but not its venv module.
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends python3-venv
