# The test targets of the Makefile. parts.txt divides the tests between make test and make integration.

LISTED_PARTS := $(sort $(shell awk '/^[a-z]/ {print $$1}' .ci/parts.txt))
# These need no server, only time. make test runs a tenth of the seeds and examples of "sampled", and none of "slow".
LONG_PARTS   := sampled slow
PART ?= $(LISTED_PARTS) race lint sim cross nexmark
# Stages that run at one time: most tests wait for a server or a timeout. JOBS=1 is for less than 8 GB of memory.
JOBS ?= 3
# With both goals, integration runs the stages of test among its own, except for the tests that it would repeat.
BOTH := $(and $(filter test,$(MAKECMDGOALS)),$(filter integration,$(MAKECMDGOALS)))
# Each version of the files gets other simulation seeds.
FIRST_SEED = $(shell echo $$((0x0$$(git rev-parse 'HEAD^{tree}' 2>/dev/null | cut -c1-5) + 1)))

E2E := ./cmd/signalbox/e2e
SIM := ./simulator/internal/clustersim
# The race detector runs on SHARED. In STEPS only the tests with Beside in their names are concurrent, in SINGLE none.
SHARED := ./raftstore/... ./core/... ./edge/... ./sinks/...
STEPS  := ./core/fsm ./core/catalog ./simulator/internal/backfilltest
SINGLE := ./edge/decode/... ./edge/discover/... ./edge/session ./edge/wire ./edge/recording ./core/internal/matrix
# The detector does not instrument these: they share nothing, and take up to five times as long under it.
# None of them may use sync.Map, as modernc.org/sqlite does: the linker would keep that copy of its generic code for the
# whole program, and the detector would report races in encoding/json. TestTheRaceDetectorSeesSyncMap checks that.
ALONE := modernc.org/sqlite/lib modernc.org/libc modernc.org/memory modernc.org/mathutil compress image regexp
# These only compute, so they run at low priority beside the tests that have timeouts.
COMPUTING := ./engine/... ./simulator/oracle ./cmd $(STEPS) $(SINGLE)

# Import paths: of some patterns; of the first without the second; of the packages with tests of some parts.
list     = $(shell $(GO) list $(1))
but      = $(filter-out $(call list,$(2)),$(call list,$(1)))
packages = $(sort $(shell awk 'index(" $(1) ", " " $$1 " ") && NF {print "signalbox/" $$2}' .ci/parts.txt))
RACED    = $(call but,$(SHARED),$(STEPS) $(SINGLE))
LONG     = $(filter $(LONG_PARTS),$(PART))
# The packages that run under the race detector instead of without it.
ONLY_RACED = $(if $(filter race,$(PART)),$(RACED))
SERVED   = $(filter-out $(LONG_PARTS),$(PART))

# testreport collects the skipped tests of all stages for one summary. Vet is part of lint.
SKIPPED := $(BIN)/skipped-tests.txt
REPORT  := $(BIN)/testreport $(SKIPPED)
IDLE    := GOGC=300 $(ALIKE) nice -n 19
DETECT  := GOGC=300 CGO_ENABLED=1 GOFLAGS=-trimpath GORACE='atexit_sleep_ms=100 suppressions="$(CURDIR)/.ci/races.txt"'
RACE    := -race $(ALONE:%=-gcflags=%/...=-race=false)

# $(call tests,PARTS,PACKAGES,FLAGS) runs the tests that belong to the parts.
tests = $(if $(strip $(2)),env SIGNALBOX_PARTS='$(strip $(1))' SIGNALBOX_BIN='$(abspath $(BIN))' \
	$(REPORT) $(GO) test -json -vet=off -timeout 80m -toolexec 'env GOGC=400 nice -n 19' \
	-exec '"$(abspath $(BIN))/testpart" "$(CURDIR)"' $(2) $(3),true)
# $(call e2e,PARTS) runs their end-to-end tests.
e2e = $(ALIKE) $(call tests,$(1),$(filter %/e2e,$(call packages,$(1))),-parallel 2 -v)
# $(call stages,TARGETS,COMPUTING TARGETS) runs all of them, even if one fails. The latter share one extra job: they run
# at low priority, on the CPU time that the former leave while they wait.
stage  = $(MAKE) --no-print-directory -k -o build BOTH=$(BOTH)
stages = rm -f $(SKIPPED); $(stage) -j$$(($(JOBS) > 1 ? $(JOBS) + 1 : 1)) in-turn IN_TURN='$(strip $(2))' $(1:%=timed-%); \
	status=$$?; $(REPORT); exit $$status

in-turn:
	+@status=0; for name in $(IN_TURN); do $(stage) timed-$$name || status=1; done; exit $$status

timed-%:
	+@began=$$(date +%s); $(stage) $*; status=$$?; echo "stage $*: $$(($$(date +%s) - began)) s"; exit $$status

.PHONY: test integration deps unit unit-waiting unit-computing unit-sim servers race e2e lint scripts sim cross chaos
.PHONY: long-waiting long-computing nexmark e2e-faults e2e-upgrade in-turn

test: build ## unit tests, a short simulation and MQTT to an alert; needs only Go
	@$(if $(BOTH),,$(call stages,unit-waiting unit-sim,unit-computing))

integration: deps build ## everything else, installing what it needs; one part: PART=cassandra
	@$(call stages,e2e $(filter race,$(PART)) e2e-upgrade $(if $(BOTH),unit-waiting unit-sim) e2e-faults servers \
		$(if $(LONG),long-waiting) $(filter sim,$(PART)), \
		$(if $(BOTH)$(LONG),long-computing) $(if $(filter lint,$(PART)),lint scripts) $(filter cross nexmark,$(PART)))

deps: ## install what make integration needs
	@bash deploy/dev/install.sh $(PART)

test integration unit-waiting unit-computing unit-sim long-waiting long-computing servers race e2e e2e-faults \
	e2e-upgrade: $(BIN)/testreport $(BIN)/testpart
$(BIN)/test%: deploy/dev/internal/test%/main.go
	@$(ALIKE) $(GO) build -o $@ ./$(<D)

unit: unit-waiting unit-computing unit-sim

unit-waiting: build
	@$(ALIKE) $(call tests,unit,$(call but,./...,$(COMPUTING) $(SIM) $(if $(BOTH),$(ONLY_RACED))),-p $(JOBS))

unit-computing:
	@$(IDLE) $(call tests,unit,$(COMPUTING))

unit-sim:
	@$(ALIKE) $(call tests,unit,$(SIM),-seeds 101-102 -steps 15)

# Together with the part race, the tests of the concurrent packages run there instead.
servers:
	@$(ALIKE) $(call tests,$(SERVED),$(filter-out %/e2e $(ONLY_RACED),$(call packages,$(SERVED))))

long-waiting:
	@$(ALIKE) $(call tests,$(LONG),$(filter-out $(call list,$(COMPUTING)) $(ONLY_RACED),$(call packages,$(LONG))))

long-computing:
	@$(IDLE) $(if $(BOTH),$(call tests,unit $(LONG),$(COMPUTING)), \
		$(call tests,$(LONG),$(filter $(call list,$(COMPUTING)),$(call packages,$(LONG)))))

race:
	@$(DETECT) $(call tests,unit $(PART),$(RACED),$(RACE))
	@$(DETECT) $(call tests,unit $(PART),$(STEPS),$(RACE) -short -run Beside)

e2e: build
	@$(call e2e,$(filter-out chaos upgrade,$(PART)))

e2e-faults: build
	@$(call e2e,$(filter chaos,$(PART)))

e2e-upgrade: build
	@$(call e2e,$(filter upgrade,$(PART)))

lint: ## formatting, vet and staticcheck
	@! gofmt -l cmd core deploy edge engine internal raftstore simulator sinks | sed 's/^/not formatted: /' | grep .
	$(IDLE) $(GO) vet ./...
	$(IDLE) $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...

scripts: ## lint the shell scripts, the web UI's JavaScript and the Python
	nice -n 19 shellcheck --severity warning .ci/run $$(find deploy -name '*.sh')
	nice -n 19 deploy/dev/web/lint.sh core/page/static/*.js deploy/dev/oidc/*.mjs
	nice -n 19 deploy/dev/spark/lint.sh deploy/regions/*.py
	nice -n 19 deploy/dev/spark/lint.sh deploy/bench/nexmark/*.py

nexmark: build ## the Nexmark queries on a small input, against DuckDB
	nice -n 19 deploy/bench/nexmark/run.sh --events 30000

sim: ## cluster simulation: SEED=7 or SEED=1-100, JOBS at a time; without SEED, as many as fit in two minutes
	@cd $(SIM) && $(ALIKE) $(GO) test -vet=off -timeout 0 -v -run TestSimulation -jobs $(JOBS) \
		$(if $(SEED),-seeds $(SEED),-seeds $(FIRST_SEED)-9999999 -budget 2m) $(ARGS)

cross: ## cross-compile the agent for ARM
	GOOS=linux GOARCH=arm64 $(IDLE) $(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/arm64/signalbox-edge ./cmd/signalbox-edge
	GOOS=linux GOARCH=arm GOARM=7 $(IDLE) $(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/armv7/signalbox-edge ./cmd/signalbox-edge

chaos: build ## kill and restart processes under load for 20 minutes, seed printed
	SIGNALBOX_BIN=$(CURDIR)/$(BIN) SIGNALBOX_CHAOS=$(or $(DURATION),20m) $(GO) test -count=1 -timeout 60m -v -run Chaos $(E2E)
