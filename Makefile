# Signalbox. `make help` lists the targets.
GO      ?= go
BIN     := bin
BINS    := signalbox signalbox-edge signalbox-core signalbox-sim
RELEASE := $(shell sed -n 's/^const Version = "\(.*\)"/\1/p' cmd/config/version.go)
# Root may build in a folder that belongs to somebody else.
COMMIT   = $(shell git -c safe.directory='*' describe --exclude='*' --always --dirty 2>/dev/null)
VERSION ?= $(RELEASE)$(if $(filter %-dev,$(RELEASE)),$(addprefix -,$(COMMIT)))
PREFIX  ?= /usr/local
SHARE    = $(DESTDIR)$(PREFIX)/share/signalbox
UNITS    = $(DESTDIR)$(PREFIX)/lib/systemd/system
LDFLAGS := -s -w -X main.version=$(VERSION)
# On x86, functions are aligned to 32 bytes, and the padding adds 1 % to the agent.
EDGE_LDFLAGS = $(LDFLAGS)$(if $(filter amd64,$(or $(GOARCH),$(shell $(GO) env GOARCH))), -funcalign=16)
# The linker discards DWARF, so the compiler need not write it.
NO_DWARF := -gcflags=all=-dwarf=false
COMPILE := -trimpath -buildvcs=false $(NO_DWARF)
# Inlining in these packages would add 3 % to the agent, whose work on readings is elsewhere.
EDGE_COLD := text/... crypto/x509/... crypto/tls net/http/... github.com/spf13/... github.com/goccy/... \
	github.com/emicklei/... github.com/prometheus/... signalbox/cmd/... signalbox/engine/analyze signalbox/engine/sql \
	signalbox/engine/ddl/... signalbox/edge/reduce/reducesql
# Lint and tests compile as make build does, and so share its cache.
ALIKE   := CGO_ENABLED=0 GOFLAGS='$(COMPILE)'
# $(call programs,NAMES,FLAGS)
programs = $(if $(1),CGO_ENABLED=0 $(GO) build $(COMPILE) $(2) -o $(BIN)/ $(1:%=./cmd/%))

.DEFAULT_GOAL := help
.PHONY: help build install install-files release demo bench age pi

help: ## list the targets
	@awk -F':.*## ' '/^[a-z0-9]+:.*## /{printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build the four programs into bin/
	@$(call programs,$(filter-out signalbox-edge,$(BINS)),-ldflags '$(LDFLAGS)')
	@$(call programs,$(filter signalbox-edge,$(BINS)),-ldflags '$(EDGE_LDFLAGS)' $(EDGE_COLD:%=-gcflags='%=-l -dwarf=false'))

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
	cp -R deploy/bus deploy/cookbook deploy/devices deploy/flume deploy/freezers deploy/helm deploy/helsinki deploy/prometheus deploy/regions $(SHARE)/deploy
	rm $(SHARE)/deploy/bus/bus.go
	chmod -R u=rwX,go=rX $(SHARE) $(UNITS)/signalbox*.service

release: ## packages, archives, images and checksums in dist/: make release VERSION=0.10.0
	@deploy/package/release.sh '$(VERSION)'

demo: build ## three core nodes, agents, buses and the web UI; ctrl-C stops it
	@$(BIN)/signalbox demo $(ARGS)

include .ci/test.mk

pi: ## signalbox for a Raspberry Pi: bin/arm64, and bin/armv7 for a 32-bit system
	CGO_ENABLED=0 GOOS=linux GOARCH=arm64 $(GO) build -trimpath $(NO_DWARF) -ldflags '$(LDFLAGS)' -o $(BIN)/arm64/signalbox ./cmd/signalbox
	CGO_ENABLED=0 GOOS=linux GOARCH=arm GOARM=7 $(GO) build -trimpath $(NO_DWARF) -ldflags '$(LDFLAGS)' -o $(BIN)/armv7/signalbox ./cmd/signalbox

age: ## age a node with a simulated fleet, then measure it (Linux); ARGS=--help lists the options
	@CGO_ENABLED=0 $(GO) build $(COMPILE) -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/signalbox
	@CGO_ENABLED=0 $(GO) run $(COMPILE) ./cmd/signalbox-sim/age --cli $(BIN)/signalbox $(ARGS)

bench: build ## the figures of docs/performance.md
	@bash deploy/bench/run.sh $(ARGS)
