version: 2
project_name: consumer

builds:
  - main: ./cmd/consumer
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.version={{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64, windows_amd64]

archives:
  - formats: [tar.gz]
    format_overrides:
      - {goos: windows, formats: [zip]}
    files: # the manual and every file that it links to
      - LICENSE
      - README.md
      - README.zh-CN.md
      - CHANGELOG.md
      - CONTRIBUTING.md
      - DESIGN.md
      - Dockerfile
      - compose.yaml
      - consumer.yaml
      - contrib
      - docs
      - examples
      - sdk
      - core/decoder.go
      - core/driver.go
      - core/stage.go
      - core/tier
      - format/format.go
      - integration/README.md
      - integration/bench/results
      - integration/example
      - integration/producers/README.md
      - internal/pgsql/migrations
      - internal/pgsql/sql
      - internal/state/table/doc.go
      - internal/web/dashboard/assets/third_party/LICENSE.*

checksum:
  name_template: checksums.txt

snapshot: # make dist sets VERSION from git describe
  version_template: "{{ .Env.VERSION }}"

changelog:
  disable: true
