# The peers of the tests are pinned on purpose, many of them to old releases. So only Go modules and actions are watched.
version: 2
updates:
  - package-ecosystem: gomod
    directories: ["/", "/bench", "/interop", "/tools", "/tools/*"]
    schedule:
      interval: weekly
    groups:
      # The modules replace ottla by this tree, so they must take an update together.
      go:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directories: ["/", "/.github/actions/*"]
    schedule:
      interval: monthly
