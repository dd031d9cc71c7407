# The test targets of the Makefile. CONTRIBUTING.md explains the run.

# Tests name their parts in calls of deploy/dev/suite. The other parts are stages, or select seeds.
FIND := grep -rE --include='*_test.go' cmd core deploy edge engine internal raftstore simulator sinks
NAMED = $(sort $(shell $(FIND) -ho -e '^	suite\.Part.t, "\w+' | cut -d'"' -f2))
# These parts run only with LONG=1, or if PART names them.
LONGEST := deploy package sim
PART ?= $(filter-out $(if $(LONG),,$(LONGEST)),$(NAMED) sampled slow race lint sim cross nexmark)
# Packages that run at one time: most tests wait for a server or a timeout. JOBS=1 is for less than 8 GB of memory.
JOBS ?= 3
# make test integration is one run with the parts of both goals, so no test runs twice.
goal   = $(filter $(1),$(MAKECMDGOALS))
# LONG=1 also adds the tests that call suite.Long, and all seeds.
PARTS  = $(if $(call goal,test),unit$(if $(call goal,integration), $(PART)),$(PART))$(if $(LONG), long)
has    = $(filter $(1),$(PARTS))

E2E := ./cmd/signalbox/e2e
SIM := ./simulator/clustersim
# The race detector runs on SHARED. In STEPS only the tests with Beside in their names are concurrent, in SINGLE none.
SHARED := ./raftstore/... ./core/... ./edge/... ./sinks/... ./internal/mqttclient ./internal/certs ./internal/panics ./deploy/dev/bubble
STEPS  := ./core/fsm ./core/catalog ./simulator/backfilltest
SINGLE := ./core/recompute/matrix ./cmd/signalbox/discover/... ./edge/decode/... ./edge/session ./edge/wire ./edge/recording \
	./edge/reduce/... ./sinks/sqlite
# LIGHT has long tests of sequential logic. They run without the detector, which gets the unit tests and those with MQTT.
LIGHT  := ./core ./core/api ./core/history ./core/notify ./core/pgwire ./core/recompute/replay
# The detector does not instrument these: they share nothing, and take up to five times as long under it.
# None of them may use sync.Map, as modernc.org/sqlite does: the linker would keep that copy of its generic code for the
# whole program, and the detector would report races in encoding/json. TestTheRaceDetectorSeesSyncMap checks that.
# Nor may they call Go's size-specialized allocators, which do not tell the detector that memory has a new owner: it
# would report a race with the previous one. DETECT turns those off, and TestTheRaceDetectorSeesAllocations checks that.
ALONE := modernc.org/sqlite/lib modernc.org/libc modernc.org/memory modernc.org/mathutil compress image regexp
# Only these use Go's test cache. They start no process or server: TestCachedTestsStartNothing checks that.
CACHED = $(call but,./engine/... $(STEPS) $(SINGLE) ./simulator/oracle/... ./internal/... ./cmd/signalbox/replay,\
	./core/recompute/matrix ./internal/mqttclient ./internal/cqlclient ./internal/certs ./internal/panics ./sinks/sqlite)

# $(call chosen,PATTERNS,EXCEPTIONS) lists the packages that have tests of the selected parts.
marks   = $(PARTS:%=-e '^	suite\.Part.t, "%"') $(if $(call has,slow),-e '^	suite\.Slow') \
	$(if $(call has,sampled),-e 'dev/sample"')
marked  = $(if $(call has,unit),%,$(patsubst %/,signalbox/%,$(dir $(shell $(FIND) -l $(marks)))))
list    = $(if $(strip $(1)),$(shell $(GO) list $(1)))
but     = $(filter-out $(call list,$(2)),$(call list,$(1)))
chosen  = $(filter $(marked),$(call but,$(1),$(2)))
RACED   = $(if $(call has,race),$(call but,$(SHARED),$(STEPS) $(SINGLE) $(LIGHT)))

# testreport runs a command of a stage, and records its cost and its tests for the summary. Vet is part of lint.
RESULTS := $(abspath $(BIN))/test-results
REPORT   = $(BIN)/testreport $(RESULTS) $@
FRESH   := -count=1 -p $(JOBS) -parallel $(JOBS) -artifacts -outputdir $(RESULTS)
DETECT  := GOGC=300 CGO_ENABLED=1 GOEXPERIMENT=nosizespecializedmalloc GOFLAGS='-trimpath $(NO_DWARF)' \
	GORACE='atexit_sleep_ms=100 suppressions="$(CURDIR)/.ci/races.txt"'
RACE    := -race $(ALONE:%=-gcflags='%/...=-race=false -dwarf=false')
# $(call tests,ENVIRONMENT,PACKAGES,FLAGS[,PARTS])
tests = $(if $(strip $(2)),$(1) SIGNALBOX_PARTS='$(or $(4),$(PARTS))' SIGNALBOX_BIN='$(abspath $(BIN))' \
	$(REPORT) $(GO) test -json -vet=off -timeout 70m -toolexec 'env GOGC=400' $(2) $(3))
SUBMAKE = $(MAKE) --no-print-directory -o build PARTS='$(PARTS)'
# $(call stages,TARGETS) runs them one after the other, even if one fails.
stages = status=0; for stage in $(1); do $(SUBMAKE) $$stage || status=1; done; exit $$status

.PHONY: test integration phases first-lane second-lane deps deterministic servers race e2e lint scripts short-sim sim cross chaos nexmark

test: phases ## unit tests, a short simulation and MQTT to an alert; needs only Go
integration: phases ## all other parts, installing what they need; one part: PART=cassandra; before a release: LONG=1

phases: $(if $(call goal,integration),deps) build
	@rm -rf $(RESULTS)
	@$(call stages,$(if $(call has,lint),lint scripts))
	@$(SUBMAKE) -k -j$$(($(JOBS) > 1 ? 2 : 1)) first-lane second-lane; status=$$?; $(BIN)/testreport $(RESULTS); exit $$status

# Two lanes of stages run side by side. The Spark jobs, browsers and simulated fleets of e2e use CPU time for as long as
# they run, so they cost more in total if they have to share the cores. The stages beside e2e therefore have low priority.
first-lane:
	+@$(call stages,e2e $(call has,race) $(if $(call has,unit),short-sim) $(call has,nexmark))
second-lane:
	+@$(call stages,deterministic $(call has,cross) servers $(call has,sim))

deps: ## install what make integration needs
	@bash deploy/dev/install.sh $(PART)

phases deterministic servers race e2e lint scripts short-sim sim cross nexmark: $(BIN)/testreport
$(BIN)/testreport: $(wildcard deploy/dev/testreport/*.go)
	@$(ALIKE) $(GO) build -o $@ ./$(<D)

deterministic:
	@$(call tests,GOGC=300 $(ALIKE) nice env,$(call chosen,$(CACHED)))

servers: build
	@$(call tests,GOGC=300 $(ALIKE),$(call chosen,./...,$(CACHED) $(RACED) $(E2E) $(SIM)),$(FRESH))

race:
	@$(call tests,$(DETECT),$(RACED),$(FRESH) $(RACE))
	@$(call tests,$(DETECT),$(LIGHT),$(FRESH) $(RACE),unit $(call has,mqtt))
	@$(call tests,$(DETECT),$(STEPS),$(FRESH) $(RACE) -short -run Beside)

e2e: build
	@$(call tests,$(ALIKE),$(call chosen,$(E2E)),$(FRESH))

lint: ## formatting, vet, staticcheck and unreachable code
	@! gofmt -l cmd core deploy edge engine internal raftstore simulator sinks | sed 's/^/not formatted: /' | grep .
	@GOGC=300 $(ALIKE) $(REPORT) $(GO) vet ./...
	@GOGC=300 $(ALIKE) $(REPORT) $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...
	@GOGC=300 GO='$(GO)' $(ALIKE) $(REPORT) deploy/dev/deadcode.sh

scripts: ## lint the shell scripts, the web UI's JavaScript and the Python
	@$(REPORT) shellcheck --severity warning .ci/run $$(find deploy -name '*.sh')
	@$(REPORT) deploy/dev/web/lint.sh core/web/page/static/*.js deploy/dev/oidc/*.mjs
	@$(REPORT) deploy/dev/spark/lint.sh deploy/regions/*.py
	@$(REPORT) deploy/dev/spark/lint.sh deploy/bench/nexmark/*.py
	@$(REPORT) deploy/dev/spark/lint.sh deploy/bench/breadth/*.py

nexmark: build ## the Nexmark queries on a small input, against DuckDB
	@$(REPORT) deploy/bench/nexmark/run.sh --events 30000

short-sim:
	@$(call tests,$(ALIKE),$(SIM),-count=1 -seeds 101-102 -steps 15)

# Each version of the files gets other seeds.
FIRST_SEED = $(shell echo $$((0x0$$(git rev-parse 'HEAD^{tree}' 2>/dev/null | cut -c1-5) + 1)))
sim: ## cluster simulation: SEED=7 or SEED=1-100, JOBS at a time; without SEED, as many as fit in two minutes
	@$(ALIKE) $(REPORT) $(GO) test -C $(SIM) -vet=off -timeout 0 -v -run TestSimulation -jobs $(JOBS) \
		$(if $(SEED),-seeds $(SEED),-seeds $(FIRST_SEED)-9999999 -budget 2m) $(ARGS)

ARM = GOGC=400 $(ALIKE) $(REPORT) nice env GOOS=linux $(1) $(GO) build -ldflags '$(LDFLAGS)'
cross: ## cross-compile the agent for ARM
	@$(call ARM,GOARCH=arm64) -o $(BIN)/arm64/signalbox-edge ./cmd/signalbox-edge
	@$(call ARM,GOARCH=arm GOARM=7) -o $(BIN)/armv7/signalbox-edge ./cmd/signalbox-edge

chaos: build ## kill and restart processes under load for 20 minutes, seed printed
	SIGNALBOX_BIN=$(CURDIR)/$(BIN) SIGNALBOX_CHAOS=$(or $(DURATION),20m) $(GO) test -count=1 -timeout 60m -v -run Chaos $(E2E)
