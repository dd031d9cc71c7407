# Signalbox. `make help` lists the targets.
GO      ?= go
BIN     := bin
BINS    := signalbox signalbox-edge signalbox-core signalbox-sim
# The tag, or else the commit. Root may build in a folder that belongs to somebody else.
VERSION ?= $(patsubst v%,%,$(shell git -c safe.directory='*' describe --tags --always --dirty 2>/dev/null || echo dev))
PREFIX  ?= /usr/local
SHARE    = $(DESTDIR)$(PREFIX)/share/signalbox
UNITS    = $(DESTDIR)$(PREFIX)/lib/systemd/system
LDFLAGS := -s -w -X main.version=$(VERSION)
# Each test runs once. The packages whose goroutines share memory run under the race detector. In those of STEPS one step follows the other:
# only the tests with Beside in their names do. Those of SINGLE start no goroutine.
SHARED  := ./raftstore/... ./core/... ./edge/... ./sinks/...
STEPS   := ./core/fsm ./core/catalog ./simulator/internal/backfilltest
SINGLE  := ./edge/decode/... ./edge/discover/... ./edge/session ./edge/wire ./edge/recording
# These start programs and wait for them. All others of make unit only compute, and get the processor when nobody else wants it.
WAITING := ./cmd/signalbox ./cmd/signalbox/demo ./simulator/load/... ./deploy/...
E2E     := ./cmd/signalbox/e2e
SIM     := ./simulator/internal/clustersim
# The detector looks at who calls these, and not into them: they share nothing, and need up to five times as long under it. SQLite is one.
ALONE   := modernc.org compress image regexp
# Lint and tests compile as make build does: what it has compiled is there for them.
ALIKE   := CGO_ENABLED=0 GOFLAGS='-trimpath -buildvcs=false'
# testreport collects the skipped tests of all stages, for the summary at the end of make test.
SKIPPED := $(BIN)/skipped-tests.txt
REPORT  := $(BIN)/testreport $(SKIPPED)
# Vet is part of lint.
TESTS   := $(REPORT) $(GO) test -json -vet=off -timeout 30m -toolexec 'nice -n 19'
DETECT  := GOGC=300 GOFLAGS=-trimpath GORACE='atexit_sleep_ms=100 suppressions="$(CURDIR)/.ci/races.txt"' $(TESTS) -race -short $(ALONE:%=-gcflags=%/...=-race=false)
IDLE    := GOGC=300 $(ALIKE) nice -n 19
# The packages of the first list without those of the second.
but      = $(filter-out $(shell $(GO) list $(2)),$(shell $(GO) list $(1)))
# Stages of make test that run at one time: most tests wait, for a server or for a timeout. JOBS=1 is for machines with less than 8 GB.
JOBS    ?= 3

.DEFAULT_GOAL := help
.PHONY: help build install install-files release test demo bench chaos lint scripts deps unit race e2e sim cross pi

help: ## list the targets
	@awk -F':.*## ' '/^[a-z0-9]+:.*## /{printf "  make %-8s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build the four programs into bin/
	@mkdir -p $(BIN)
	@for b in $(BINS); do CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=false -ldflags '$(LDFLAGS)' -o $(BIN)/$$b ./cmd/$$b || exit 1; done

# sudo often has no Go in its path: then what make build has built is installed.
install: $(if $(shell command -v $(GO)),build) install-files ## install programs, examples and docs under PREFIX (/usr/local)

install-files:
	@test -x $(BIN)/signalbox || { echo "there is no $(BIN)/signalbox: type make build first" >&2; exit 1; }
	install -d $(DESTDIR)$(PREFIX)/bin $(UNITS)
	install -m 755 $(BINS:%=$(BIN)/%) $(DESTDIR)$(PREFIX)/bin
	for u in deploy/systemd/*.service; do sed 's|/usr/bin/signalbox|$(PREFIX)/bin/signalbox|; s|/usr/share/|$(PREFIX)/share/|' $$u >$(UNITS)/$${u##*/} || exit 1; done
	rm -rf $(SHARE)
	install -d $(SHARE)/deploy
	cp -R README.md CHANGELOG.md CONTRIBUTING.md LICENSE docs $(SHARE)
	cp -R deploy/bus deploy/flume deploy/freezers deploy/helsinki deploy/prometheus $(SHARE)/deploy
	rm $(SHARE)/deploy/bus/bus.go
	chmod -R u=rwX,go=rX $(SHARE) $(UNITS)/signalbox*.service

release: ## packages, archives, images and checksums in dist/: make release VERSION=0.1.0
	@deploy/package/release.sh '$(VERSION)'

demo: build ## three core nodes, agents, buses and the web UI; ctrl-C stops it
	@$(BIN)/signalbox demo $(ARGS)

test: deps build ## install what the tests need and run everything
	@rm -f $(SKIPPED)
	@$(MAKE) --no-print-directory -j$(JOBS) -o build e2e race lint scripts unit sim cross; status=$$?; $(REPORT); exit $$status

test unit race e2e: $(BIN)/testreport
$(BIN)/testreport: deploy/dev/internal/testreport/main.go
	@$(ALIKE) $(GO) build -o $@ ./$(<D)

deps: ## install the servers and clients that the tests use
	@bash deploy/dev/install.sh

lint: ## formatting, vet and staticcheck
	@test -z "$$(gofmt -l cmd core deploy edge engine raftstore simulator sinks)" || { gofmt -l cmd core deploy edge engine raftstore simulator sinks; echo "not formatted: run gofmt -w on these"; exit 1; }
	$(IDLE) $(GO) vet ./...
	$(IDLE) $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...

scripts: ## lint the shell scripts and the web UI's JavaScript
	nice -n 19 shellcheck --severity warning .ci/run $$(find deploy -name '*.sh')
	nice -n 19 deploy/dev/web/lint.sh core/page/static/*.js

unit: ## unit tests and fuzz seeds
	@$(ALIKE) $(TESTS) $(WAITING)
	@$(IDLE) $(TESTS) $(call but,./...,$(SHARED) $(WAITING) $(E2E) $(SIM) $(STEPS)) $(SINGLE)
	@$(IDLE) $(TESTS) -skip Beside $(STEPS)

race: ## the packages that share memory, under the race detector
	@$(DETECT) $(call but,$(SHARED),$(STEPS) $(SINGLE))
	@$(DETECT) -run Beside $(STEPS)

e2e: build ## real processes: cores, agents, mosquitto, Cassandra, Chromium
	SIGNALBOX_BIN=$(CURDIR)/$(BIN) $(ALIKE) $(TESTS) -count=1 -parallel 2 -v $(E2E)

sim: ## cluster simulation: SEED=7 or SEED=1-100, JOBS at a time; without SEED, as many as fit in two minutes
	@cd $(SIM) && $(ALIKE) $(GO) test -vet=off -timeout 0 -v -jobs $(JOBS) $(if $(SEED),-seeds $(SEED),-seeds 1-100 -budget 2m) $(ARGS)

cross: ## cross-compile the agent for ARM
	GOOS=linux GOARCH=arm64 $(IDLE) $(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/arm64/signalbox-edge ./cmd/signalbox-edge
	GOOS=linux GOARCH=arm GOARM=7 $(IDLE) $(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/armv7/signalbox-edge ./cmd/signalbox-edge

pi: ## signalbox for a Raspberry Pi: bin/arm64, and bin/armv7 for a 32-bit system
	CGO_ENABLED=0 GOOS=linux GOARCH=arm64 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o $(BIN)/arm64/signalbox ./cmd/signalbox
	CGO_ENABLED=0 GOOS=linux GOARCH=arm GOARM=7 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o $(BIN)/armv7/signalbox ./cmd/signalbox

bench: build ## the figures of docs/performance.md
	@bash deploy/bench/run.sh $(ARGS)

chaos: build ## kill and restart processes under load for 20 minutes, seed printed
	SIGNALBOX_BIN=$(CURDIR)/$(BIN) SIGNALBOX_CHAOS=$(or $(DURATION),20m) $(GO) test -count=1 -timeout 60m -v -run Chaos $(E2E)
