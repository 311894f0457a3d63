# One word per task. `make` alone lists them.

GO       ?= go
LONG     := OTTLA_TEST=long
# $(call less,FULL,REDUCED) is the size of a search: test-long runs the reduced one.
less      = $(if $(filter long,$(OTTLA_TEST)),$2,$1)
# Compiler and tests have small heaps that grow fast. Fewer collections save CPU time, and cost some memory.
LESS_GC  := GOGC=300
SIM      := $(LESS_GC) $(GO) run ./internal/sim/driver
# lint runs go vet. In go test it would analyze all dependencies once more.
INTEROP  := $(GO) -C interop test -count=1 -vet=off -timeout 60m
OPERATIONS := $(LESS_GC) $(GO) test -count=1 -vet=off -timeout 0 ./internal/sim/operations -run TestSequences
# A tool of the module in tools/. It is built once.
LINT     := .peers/bin/golangci-lint
# Many tests wait for timers or the disk, so more packages run at once than there are processors.
PACKAGES_AT_ONCE ?= $(shell expr $$(nproc 2>/dev/null || getconf _NPROCESSORS_ONLN) + 1)
# These start first, or they would run alone at the end.
SLOWEST  := ./internal/storage ./internal/broker
# TEST is go test with progress. It prints the failures at the end, and records the time of each test in .times/TASK.txt.
# It has no build flag, so it reuses what `go run ./cmd/ottla` has compiled.
TEST      = $(LESS_GC) $(GO) run ./internal/testkit/progress .times/$@.txt -count=1 -vet=off -p $(PACKAGES_AT_ONCE) -timeout 25m
# By default the detector sleeps for a second at the end of each package. Its reports need no DWARF.
RACE      = GORACE="atexit_sleep_ms=0 $$GORACE" $(TEST) -race -trimpath -gcflags=all=-dwarf=false
RACE_PACKAGES = $(SLOWEST) $$($(GO) list ./... | grep -vE '/testkit/(tidy|compat)$$')
# The version of a build or release. CHANGELOG.md lists the changes.
VERSION  ?= $(shell sed -n 's/^[[:space:]]*Number = "\(.*\)"/\1/p' internal/release/release.go)
COMMIT   ?= $(shell git rev-parse HEAD 2>/dev/null)
# The time of the commit in seconds. All timestamps of a release have this value.
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || echo 0)
DATE     := $(shell date -u -d @$(SOURCE_DATE_EPOCH) +%Y-%m-%dT%H:%M:%SZ 2>/dev/null || date -u -r $(SOURCE_DATE_EPOCH) +%Y-%m-%dT%H:%M:%SZ)
STAMP    := -X ottla/internal/cli.version=$(VERSION) -X ottla/internal/cli.commit=$(COMMIT) -X ottla/internal/cli.date=$(DATE)
IMAGE    := true
# Releases are built with the Go of .go-version, which the go command downloads. go.mod has no toolchain line:
# the simulator overlays Go's runtime, and the go command refuses that for a Go that it has downloaded.
DIST     := GOTOOLCHAIN=go$(shell cat .go-version) $(GO) run . -root ../.. -out ../../dist -version $(VERSION) -commit=$(COMMIT) -epoch $(SOURCE_DATE_EPOCH) \
	-image=$(IMAGE) -debs '$(CURDIR)/.peers/debian' -apt-sources '$(abspath $(APT_SOURCES))'

.DEFAULT_GOAL := help
.PHONY: help vulncheck build serve test check test-long test-long-record test-long-steps cover sim-mirror sim-damage test-full quick unit unit-long slowest test-tools race race-rest race-all compat interop-short mutants-txn fuzz-short vet vet-ports lint tidy interop interop-nodes interop-login peers peers-short powerloss sim-short operations-short operations operations-sites year sim sim-bucket sim-durabilities mutants chaos soak migration conformance conformance-short bench bench-kafka bench-cluster bench-tier bench-cloud bench-groups fuzz golden golden-data generate docs dist dist-check image-pins clean

help: ## list the tasks
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# No profile-guided build: it takes minutes, and saves less CPU than the noise of the benchmarks.
build: ## build ./ottla, static and stripped
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w $(STAMP)' -o ottla ./cmd/ottla

serve: ## run a node on 127.0.0.1:9092 with its data in ./ottla-data
	$(GO) run ./cmd/ottla serve

test: unit ## test every package, real nodes included; needs only Go and installs nothing
	@echo "'make check' adds the linters, the race detector, the simulator, and tests with other clients and Apache Kafka."

check: ## what else a change must pass: linters, race detector, simulator, peers; installs what it needs
	@scripts/steps.sh peers-short lint race sim-short operations-short interop-short

# Each package of interop/ with tests is a step of its own, so that an interrupted run loses little.
INTEROP_STEPS = $(addprefix interop-of-,top $(sort $(patsubst interop/%/,%,$(dir $(wildcard interop/*/*_test.go)))))
# test-long has three lanes, which run side by side. These steps mostly wait for timers and for nodes that restart.
WAITING_STEPS = $(addprefix interop-of-,chaos crash damage deploy differential groups kerberos operations txn)
# No clock decides the result of these, so they get only the CPU that the others leave.
PATIENT_STEPS = sim sim-bucket sim-durabilities sim-mirror sim-damage operations operations-sites year mutants mutants-txn vet-ports vulncheck
# The remaining steps are the third lane.
LONG_STEPS = unit-long race-rest fuzz-short $(INTEROP_STEPS) conformance-short test-tools $(PATIENT_STEPS)

test-long: ## each kind of search, and the heavy peers; skips the steps that this commit has passed; options: STEPS='sim mutants' SINCE=commit AGAIN=1
	@$(LONG) scripts/peers.sh
	@$(LONG) WAITING='$(WAITING_STEPS)' PATIENT='$(PATIENT_STEPS)' scripts/long.sh run $(or $(STEPS),$(LONG_STEPS))

test-long-record: ## show on which commit each step of test-long has run; fails unless this commit has passed all; option: SINCE=commit
	@scripts/long.sh show $(LONG_STEPS)

test-long-steps:
	@echo $(LONG_STEPS)

test-full: ## the steps of test-long in full, for hours: long searches, all mutants, every client and matrix, long runs under faults
	@OTTLA_TEST=full scripts/steps.sh peers $(LONG_STEPS:fuzz-short=fuzz)

quick: ## the quick check: the Go tests that a change affects, in their short form; installs nothing
	$(GO) test -short -timeout 25m ./...

# No list of tests or packages here: whatever race skips or reduces must run in this step.
unit: ## all Go tests in full, without the race detector: also crashes, faults, allocations, tidy and compat
	$(TEST) $(SLOWEST) ./...

unit-long: ## the packages whose tests have larger inputs or more servers in the long form
	OTTLA_TEST=$(or $(OTTLA_TEST),long) $(TEST) -timeout 60m $$(grep -rlE '"OTTLA_TEST"|s3test\.(Garage|Azurite)' --include='*_test.go' ./internal | xargs -n1 dirname | sort -u)

race: ## the Go tests with the race detector; of a package with testdata/race.list only the listed tests
	$(RACE) -exec '"$(CURDIR)/scripts/race-list.sh"' $(RACE_PACKAGES)

# The inputs of the long form would show the detector nothing new.
race-rest: ## the Go tests that race leaves out, with the race detector; in test-long a random third of them
	OTTLA_TEST= $(RACE) -timeout 60m -exec '"$(CURDIR)/scripts/race-list.sh" -rest $(call less,1,3)' $$(find ./internal -name race.list | sed 's|/testdata/.*||' | sort)

race-all: race race-rest ## all Go tests with the race detector

# A test of whole nodes counts for every package that it runs.
cover: ## show the share of each package's statements that the Go tests run; option: PACKAGES='./internal/storage/...'
	@rm -rf .times/cover && mkdir -p .times/cover
	$(LESS_GC) $(GO) test -count=1 -vet=off -timeout 60m -coverpkg $$($(GO) list $(or $(PACKAGES),./...) | paste -sd, -) $(or $(PACKAGES),./...) \
		-args -test.gocoverdir='$(CURDIR)/.times/cover' >.times/cover.log || { grep -v '^ok' .times/cover.log; exit 1; }
	@$(GO) tool covdata textfmt -i .times/cover -o .times/cover.out
	@awk -F '[: ]' 'NR > 1 {sub("/[^/]*$$", "", $$1); all[$$1] += $$3; run[$$1] += $$4 ? $$3 : 0} \
		END {for (p in all) printf "%5.1f %%  %s\n", 100 * run[p] / all[p], p}' .times/cover.out | sort -k3
	@echo "'go tool cover -html .times/cover.out' shows the lines."

slowest: ## list the slowest tests of the last unit and race
	@for times in .times/*.txt; do echo "== $$times"; sort -rn $$times | sed -n 1,30p; done

compat: ## check that all that a release offered or stored still works
	$(GO) test -count=1 ./internal/testkit/compat

# lint covers the system that it runs on.
vet-ports: ## go vet for the other two of Linux, macOS and Windows, and for the files with the simulation's build tags
	for system in $(filter-out $(shell $(GO) env GOOS),linux darwin windows); do GOOS=$$system $(LESS_GC) $(GO) vet ./... || exit; done
	$(LESS_GC) $(GO) vet -tags sim,mutants $$(grep -rlE '^//go:build (sim|mutants)' ./internal | xargs -n1 dirname | sort -u)

vet: ## go vet over all modules
	$(GO) vet ./...
	cd interop && $(GO) vet ./...
	cd bench && $(GO) vet ./...
	cd tools/dist && $(GO) vet ./...

$(LINT): tools/go.mod
	@mkdir -p $(@D)
	cd tools && $(LESS_GC) $(GO) build -ldflags '-s -w' -o ../$(LINT) github.com/golangci/golangci-lint/v2/cmd/golangci-lint

lint: $(LINT) ## golangci-lint, with type checks and go vet, over all modules and their tests; actionlint
	$(LINT) run ./...
	cd interop && ../$(LINT) run --config ../.golangci.yml ./...
	cd bench && ../$(LINT) run --config ../.golangci.yml ./...
	cd tools/dist && ../../$(LINT) run --config ../../.golangci.yml ./...
	cd tools/actionlint && $(GO) tool actionlint -shellcheck= -pyflakes= ../../.github/workflows/*.yml

tidy: ## check the rules of the repository: imports, sizes, invariants
	$(GO) test -count=1 ./internal/testkit/tidy

interop-nodes: peers ## the tests of clients, tools, groups, transactions and the registry against a cluster of three nodes
	cd interop && OTTLA_INTEROP_NODES=3 $(GO) test -count=1 -timeout 20m . ./groups ./txn ./registry

interop-login: peers ## the tests with peers over SASL_SSL, with SCRAM and with OAUTHBEARER; option: LOGIN=mechanism
	cd interop && for login in $(or $(LOGIN),SCRAM-SHA-512 OAUTHBEARER); do \
		OTTLA_INTEROP_LOGIN=$$login $(GO) test -count=1 -timeout 30m ./... && \
		OTTLA_INTEROP_LOGIN=$$login OTTLA_TEST=long $(GO) test -count=1 -run TestChaos ./chaos || exit; done

peers: ## install the other clients and Apache Kafka, which the tests use
	scripts/peers.sh

peers-short: ## install only the peers that check uses
	scripts/peers.sh short

interop-short: peers-short ## one short pass with every client and with Apache Kafka
	$(INTEROP) -run '^Test(Clients|HTTPS|KcatQueries|KafkaReadsFiles|GroupAdminClient|Tutorial)$$' .
	$(INTEROP) ./differential -timed=false
	$(INTEROP) ./examples

interop: peers ## all tests with other clients and Apache Kafka, and of kill -9, power loss, full disk, overload
	$(INTEROP) ./...

# The go command links the program only if it has changed. Each test process would link it anew.
interop-of-%: peers
	$(GO) build -o .test-long/ottla ./cmd/ottla
	OTTLA_BINARY='$(CURDIR)/.test-long/ottla' $(INTEROP) -timeout $(call less,4h,60m) ./$(filter-out top,$*)

test-tools: peers ## test the programs that measure Ottla and build its releases
	cd bench && $(GO) test -count=1 ./...
	cd tools/dist && $(GO) test -count=1 ./...

powerloss: peers ## 20 power losses under load, of one node and of three (as root on Linux), and a check that the test can fail
	cd interop && $(LONG) OTTLA_POWERLOSS=$(or $(CYCLES),20) $(GO) test -v -count=1 -timeout 40m -run 'TestPowerLoss|TestCut' ./crash

sim-short: ## simulate the kept plans and fixed seeds
	$(SIM) -plans 'internal/sim/testdata/*.json' -first 0 -seeds 45 -twice 5
	$(SIM) -bucket -no-lulls -first 0 -seeds 8 -twice 1
	$(SIM) -durabilities -no-lulls -first 0 -seeds 6
	$(SIM) -mirror -first 149 -seeds 2 -twice 1
	$(SIM) -profile volumes -first 3 -seeds 2
	$(SIM) -damage -first 2 -seeds 4
	$(SIM) -profile recovery -first 2100 -seeds 25
	$(SIM) -damage -bucket -first 2 -seeds 1

sim: ## simulate clusters under faults, with fresh seeds; options: SEEDS=100 FIRST=seed TWICE=n MINUTES=n HOURS=n JOBS=n BUCKET=1 PROFILE=sick BALANCE=1 DELAYS=1 DURABILITIES=1 MIRROR=1 DAMAGE=1 PLAN=file
	$(SIM) $(BUCKET:%=-bucket) $(PROFILE:%=-profile %) $(BALANCE:%=-balance) $(DELAYS:%=-delays) $(DURABILITIES:%=-durabilities) $(MIRROR:%=-mirror) $(DAMAGE:%=-damage) $(if $(PLAN),-plans '$(PLAN)' -seeds 0 -shrink 0 -v,-seeds $(or $(SEEDS),$(call less,100,50))) $(FIRST:%=-first %) $(TWICE:%=-twice %) $(MINUTES:%=-for %m) $(HOURS:%=-hours %) $(JOBS:%=-jobs %)

sim-bucket: ## simulate fresh seeds with a bucket
	$(SIM) -bucket -seeds $(call less,30,12)

sim-durabilities: ## simulate fresh seeds with transactions over both durabilities
	$(SIM) -durabilities -no-lulls -seeds $(call less,30,15)

sim-mirror: ## simulate fresh seeds with a mirror between two clusters
	$(SIM) -mirror -seeds $(call less,30,12)

sim-damage: ## simulate fresh seeds with damaged files, also with a bucket
	$(SIM) -damage -no-lulls -seeds $(call less,60,30)
	$(SIM) -damage -no-lulls -bucket -seeds $(call less,20,8)
	$(SIM) -profile recovery -seeds $(call less,1000,150)

operations-short: ## run fixed sequences of an operator's actions against one application
	$(OPERATIONS) -sequences 50
	$(OPERATIONS) -sequences 8 -sites 2
	$(OPERATIONS) -sequences 1 -sites 2 -first 1798962842105
	$(OPERATIONS) -sequences 1 -sites 2 -first 716 -quotas none -run 'TestSequences|TestReversalUnderAQuota'

# The time is the first seed, so each run has fresh ones.
operations: ## the same with fresh seeds; options: SEQUENCES=1000 FIRST=seed SITES=2 JOBS=n WITHOUT=action QUOTAS=none
	$(OPERATIONS) -sites $(or $(SITES),1) -without '$(WITHOUT)' -quotas '$(QUOTAS)' $(JOBS:%=-parallel %) -first $(or $(FIRST),$$(date +%s)000) -sequences $(or $(SEQUENCES),$(call less,1000,250)) -logs '$(CURDIR)/.sim'

operations-sites: ## the same with a standby site
	$(MAKE) operations SITES=2 SEQUENCES=$(or $(SEQUENCES),$(call less,300,60))

year: ## run a cluster for a year of scaled time, and fail if a figure keeps growing; options: DAYS=366 SHORTEST=6h KEEP=folder
	$(GO) test -v -count=1 -vet=off -timeout $(if $(SHORTEST),0,2h) ./internal/sim/year -run TestYear -days $(or $(DAYS),366) $(SHORTEST:%=-shortest %) $(KEEP:%=-keep '$(abspath $(KEEP))')

mutants: ## check that the simulator finds each mutant, in test-long 15 random ones; options: MUTANT=name FIRST=seed
	$(SIM) -mutants -sample $(call less,0,15) $(MUTANT:%=-mutant %) $(FIRST:%=-first %)

mutants-txn: ## check that the model test of transactions finds each of its mutants
	$(SIM) -txn-mutants

chaos: peers ## real processes under faults (as root on Linux); options: MINUTES=5 NODES=3 (3,3,5: three clusters at once) PACE=50ms
	cd interop && OTTLA_CHAOS_MINUTES=$(or $(MINUTES),5) OTTLA_CHAOS_NODES=$(NODES) OTTLA_CHAOS_PACE=$(PACE) $(GO) test -v -count=1 -timeout 0 ./chaos

soak: build ## three nodes with TLS under a steady load; checks each record, plots latency, memory and disk use (on Linux); options: DURATION=1h RATE=1000
	cd interop && $(GO) run ./soak $(DURATION:%=-duration %) $(RATE:%=-rate %)

migration: ## replace Apache Kafka by Ottla and go back, under load; options: CASE=4.4, 4.3, 3.9, kill or kerberos; OTTLA_BENCH=migration
	scripts/peers.sh migration
	OTTLA_TEST=full OTTLA_PEERS=required $(INTEROP) -timeout 90m -v -run '^TestTrip(Kerberos)?$$/$(CASE)' ./migration

conformance: build ## Apache Kafka's own tests against Ottla (on Linux); continues an interrupted run; options: SUITES=groups,share CONFORMANCE=-fresh
	scripts/peers.sh conformance
	cd interop && $(GO) run ./conformance $(OTTLA_PEERS_DIR:%=-jars %/conformance) $(SUITES:%=-suites %) $(CONFORMANCE)

conformance-short: ## five minutes of those tests; nothing on other systems than Linux
	[ "$$(uname -s)" != Linux ] || $(MAKE) conformance SUITES=short CONFORMANCE='-fresh -dir ../.conformance/short'

bench: ## micro-benchmarks, and start time, memory and size of the real binary
	$(GO) test -run '^$$' -bench . -benchmem ./...

bench-kafka: peers ## compare Ottla with Apache Kafka and the machine's floor; only the leading cases: BENCH='-cases defaults'
	cd bench && $(GO) run . $(BENCH)

bench-cluster: peers ## compare three nodes with three of Apache Kafka: replication, failover; options as for bench-kafka
	cd bench && $(GO) run . -cluster $(BENCH)

bench-tier: peers ## compare tiering with a bare loop on MinIO, and with Kafka's on a folder; options as for bench-kafka
	cd bench && $(GO) run . -tier $(BENCH)

bench-cloud: ## compare with Apache Kafka on modelled cloud volumes (as root on Linux, hours); fewer cases: BENCH='-nodes 1 -cases 100p'; on few cores: BENCH='-slow 6'
	scripts/peers.sh cloud
	cd bench && $(GO) run . -cloud $(BENCH)

.PHONY: bench-cost
bench-cost: peers ## count the calls for one record (with perf), and compare CPU with Kafka's in short turns; another build too: BENCH='-before PROGRAM'
	cd bench && $(GO) run . -cost $(BENCH)

.PHONY: bench-ceiling
bench-ceiling: ## show at which rate each stage of a node with 32 cores is full (on Linux, 2 minutes)
	cd bench && $(GO) run . -ceiling $(BENCH)

.PHONY: bench-tables
bench-tables: ## compare memory and CPU of `topic export` with DuckDB, and of `table write` with Connect's Iceberg sink (5 minutes)
	OTTLA_TEST=long scripts/peers.sh
	cd interop && OTTLA_TEST=long OTTLA_BENCH=tables $(GO) test -count=1 -run TestBench -timeout 20m ./tables -v

bench-groups: peers ## compare group coordinators with Apache Kafka's: commits, rebalances, heartbeats (3 minutes)
	cd interop && OTTLA_BENCH=groups $(GO) test -count=1 -run TestBench -timeout 10m ./groupbench -v

vulncheck: ## look for known vulnerabilities, in a pinned database or with DATABASE=latest
	scripts/vulncheck.sh $(DATABASE)

fuzz: ## run every fuzz target for FUZZTIME (default 1m)
	scripts/fuzz.sh $(or $(FUZZTIME),1m)

fuzz-short: ## run every fuzz target for 3 s, guided only by the coverage of its own package
	scripts/fuzz.sh -own 3s

golden: ## rewrite the golden files after an intended change, and list new public names; review the diff
	$(GO) test -count=1 $$(grep -rl '"ottla/internal/testkit/golden"' --include='*_test.go' ./internal | xargs -n1 dirname | sort -u) ./internal/testkit/compat -args -rewrite

golden-data: ## write golden data folders, NAME=version; existing ones are never overwritten
	$(GO) test -count=1 -run '^TestGolden$$' ./internal/storage ./internal/broker -args -golden $(NAME)

generate: ## regenerate code and docs/configuration.md
	$(GO) generate ./...
	$(GO) run ./cmd/ottla config docs > docs/configuration.md

dist: ## build a release in dist/: static binaries, SBOMs, wheels, deb, rpm, images, checksums; options: IMAGE=false APT_SOURCES=file
	cd tools/dist && $(DIST)

dist-check: dist ## build the committed release again in another folder; its checksums must be the same
	rm -rf dist/again && git clone -q . dist/again
	cd dist/again/tools/dist && $(DIST)
	cmp dist/SHA256SUMS dist/again/dist/SHA256SUMS
	rm -rf dist/again

image-pins: ## pin the current versions of the Debian packages in the image
	cd tools/dist && $(DIST) -pin

clean: ## remove build outputs
	rm -rf ottla dist .peers .sim .times .conformance .soak
