# The manifests in testdata and the servers' images are left out: they name the versions under test.
version: 2
updates:
  - package-ecosystem: gomod
    # The nested modules use the root module's source, so their requirements must change with it.
    directories: [/, /examples/nats, /integration/bench, /integration/browser, /integration/example, /integration/orm]
    schedule: {interval: weekly}
    groups:
      go: {patterns: ["*"]}

  # After an update of a library that the dashboard ships, run scripts/dashboard.sh vendor.
  - package-ecosystem: npm
    directory: /internal/web/dashboard
    schedule: {interval: monthly}
    groups:
      dashboard: {patterns: ["*"]}

  - package-ecosystem: npm
    directory: /examples/nestjs
    schedule: {interval: monthly}
    groups:
      nestjs-example: {patterns: ["*"]}

  # Of the three libraries, only this one requires a package: its build backend.
  - package-ecosystem: pip
    directory: /sdk/python
    schedule: {interval: monthly}

  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}
