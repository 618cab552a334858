# ottla: `make run` serves on 9092, `make test` runs the quick tests. CONTRIBUTING.md says when to run the others.
GO ?= go
export CGO_ENABLED ?= 0
# The binary, the tests and the linters get the same flags, so that they share one set of compiled packages. The compiler
# saves time by collecting garbage less often and by writing no DWARF. Stack traces and profiles do not
# need that, but a debugger does: use DEBUG=1.
DEBUG =
BUILD_FLAGS = -trimpath '-toolexec=env GOGC=400' $(if $(DEBUG),,-gcflags=all=-dwarf=false -ldflags=-w)
# TAGS=portable selects, on Linux, the fallbacks that macOS uses. It is in GOFLAGS so that it also reaches the binaries
# that tests build. A -tags on a command line replaces it, so such a line names $(TAGS) again.
TAGS =
export GOFLAGS := $(strip $(BUILD_FLAGS) $(shell $(GO) env GOFLAGS 2>/dev/null) $(if $(TAGS),-tags=$(TAGS)))

# The packages of the unit tests. Those below integration run whole nodes.
UNITS = $$($(GO) list ./... | grep -v /integration/)

.PHONY: run demo cluster build test test-slow check lint lint-packages api race race-unit verify fuzz
.PHONY: install uninstall portable cross cross-vet arm64 docs dist image-root browser keycloak deploy kubernetes diskless
.PHONY: histories sim operator sabotage clients franz-go faults skew storage tables mirror hostile soak gates microbench bench generate

run: build
	bin/ottla serve

demo: build
	bin/ottla demo

# Three nodes on loopback, clients on 9092, 9192 and 9292, data in bin/cluster; ^C stops them.
cluster: build
	.ci/cluster

# `ottla version` names the commit (see cmd/ottla/version.go). VERSION=1.2.3 replaces the version, and so does the tag
# v1.2.3 on an unchanged tree. The test for .git keeps a source archive from taking the commit of a repository around it.
VERSION =
GIT_COMMIT = $(if $(wildcard .git),$(shell git show -s --no-show-signature --format=%H:%ct HEAD 2>/dev/null))
GIT_STAMP = $(if $(GIT_COMMIT),$(GIT_COMMIT)$(if $(shell git --no-optional-locks status --porcelain),:dirty))
GIT_TAG = $(if $(filter-out %:dirty,$(GIT_STAMP)),$(shell git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null))
STAMP = -X 'main.gitStamp=$(GIT_STAMP)' -X 'main.packagedVersion=$(or $(VERSION),$(GIT_TAG:v%=%))'
BUILD = $(GO) build -buildvcs=false -ldflags "$(if $(DEBUG),,-w )$(STAMP)"
build:
	$(BUILD) -o bin/ottla ./cmd/ottla

# Installs $(DESTDIR)$(PREFIX)/bin/ottla. sudo rarely has go in its PATH, so under sudo a binary that `make build` has
# left is installed as it is, unless a source file is newer.
PREFIX ?= /usr/local
BINDIR = $(DESTDIR)$(patsubst ~/%,$(HOME)/%,$(PREFIX)/bin)
STALE = $(shell find . \( -name '*.go' -o -name go.mod \) -newer bin/ottla)
install: $(if $(and $(SUDO_USER),$(wildcard bin/ottla)),$(if $(VERSION)$(TAGS)$(STALE),build),build)
	mkdir -p "$(BINDIR)"
	install -m 0755 bin/ottla "$(BINDIR)/ottla"

uninstall:
	rm -f "$(BINDIR)/ottla"

# Writes archives, deb and rpm packages, OCI images, wheels, npm packages, jars (which need a JDK and Maven), Go
# modules and their checksums into DIST. Files get the commit's time.
DIST = dist
DIST_PLATFORMS = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
DIST_TOOL = $(GO) run ./deploy/dist -ldflags "$(STAMP)" -time $(or $(word 2,$(subst :, ,$(GIT_COMMIT))),0)
dist: build
	rm -f "$(DIST)"/ottla_* "$(DIST)"/ottla-*.whl
	$(DIST_TOOL) -out "$(DIST)" -version "$$(bin/ottla --version | cut -d ' ' -f 3)" $(DIST_PLATFORMS)

# Unpacks the image's files into ROOT, for deploy/Dockerfile.
image-root:
	$(DIST_TOOL) -out bin -rootfs $(DIST_PLATFORMS)
	mkdir "$(ROOT)"
	tar -xzpf bin/rootfs.tar.gz -C "$(ROOT)"

# The unit tests, and franz-go's suite on one node, with the fallbacks that macOS uses.
portable:
	GOFLAGS="$(GOFLAGS) -tags=portable" $(GO) test -vet=off -timeout 5m $(UNITS)
	$(MAKE) franz-go NODES=1 TAGS=portable

# Builds bin/ottla-OS-ARCH for, or vets every package and test of, the platforms that CI cannot run.
PLATFORMS = darwin/arm64 linux/arm64
cross:
	for p in $(PLATFORMS); do \
		GOOS=$${p%/*} GOARCH=$${p#*/} $(BUILD) -o bin/ottla-$${p%/*}-$${p#*/} ./cmd/ottla || exit; \
	done

cross-vet:
	for p in $(PLATFORMS); do GOOS=$${p%/*} GOARCH=$${p#*/} $(GO) vet ./... || exit; done

# The arm64 build in an emulator: the tests of log and protocol, and nodes beside those of amd64 (needs Linux on amd64,
# and qemu-user-static).
arm64: build
	$(MAKE) cross PLATFORMS=linux/arm64
	GOARCH=arm64 $(GO) test -exec qemu-aarch64-static -v -vet=off -count=1 -timeout 30m ./log/... ./protocol/...
	$(GO) test -v -vet=off -count=1 -timeout 15m -tags emulated ./integration/emulated

# For after every change: the unit tests of the core, and the import rules.
test:
	@GO=$(GO) .ci/test quick

# The other tests that need only Go: the features, whole nodes, the manual's commands, long seeded tests and build tags.
test-slow:
	@GO=$(GO) TAGS=$(TAGS) .ci/test slow

check: lint test

# Format, vet and staticcheck, over the suites behind build tags too. The node's failpoint files are checked without
# their package, for which that tag would compile nearly everything a second time. `make faults` builds the whole.
SUITE_TAGS := api,browser,clients,deploy,emulated,faults,franzgo,gates,hostile,keycloak,mirror,skew,soak,storage,tables
lint:
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { echo "not gofmt-ed:"; gofmt -l $$(git ls-files '*.go'); exit 1; }
	$(GO) vet -tags $(SUITE_TAGS) ./...
	$(GO) vet -tags failpoint ./log/vfs
	$(GO) vet -tags failpoint $$(grep -l '^//go:build failpoint' internal/node/*.go)
	$(GO) vet -tags sabotage ./log/sabotage
	$(GO) tool staticcheck -tags $(SUITE_TAGS) ./...

# Ruff, mypy, Biome, tsc, javac, Checkstyle, vet and staticcheck over the packages for test suites (needs Python, npm, a
# JDK and Maven).
lint-packages:
	.ci/lint-packages

# Checks that each release's documented Go API, commands, flags, metrics and settings remain (needs git history).
api:
	$(GO) test -v -count=1 -vet=off -tags api ./integration/api

# The race detector over every test (needs a C compiler). RACE adds flags of go test, such as -short.
# .ci/race says why each package gets one processor.
race:
	CGO_ENABLED=1 $(GO) test -race -cpu 1 -vet=off -count=1 -timeout 120m $(RACE) ./...

# The race detector over the unit tests of concurrent code.
race-unit:
	GO=$(GO) .ci/race

# Every long suite, with one summary at the end. SUITES='faults fuzz' chooses some; .ci/verify lists them.
# A suite that has passed on this commit runs again only with FORCE=1.
verify:
	@.ci/verify $(SUITES)

# Every fuzz target for FUZZTIME.
FUZZTIME ?= 10s
fuzz:
	GO=$(GO) .ci/fuzz $(FUZZTIME)

# N random histories of a log directory from SEED on, the power cut at their syncs: see log/history_test.go. COMPACTED=1: of one compacted log, beside a map that knows what has to be there.
N ?= 10000
SEED ?= 1
histories:
	$(GO) test -count=1 -timeout 6h -v -run '^$(if $(COMPACTED),TestCompactedLogIsAsTheMapSays,TestHistories)$$' ./log -histories $(N) -seed $(SEED)

# N seeds of the cluster's simulator from SEED on, on all cores: see integration/sim. TWICE=1 plays each a second time and compares. SEED alone repeats one and tells every event. REPLICATED=1: with records,
# replicas and clients. TIERED=1: with tiered storage as well. DISKLESS=1: and with diskless topics.
# SICK=1: replicated, with sick nodes in every seed; a smaller number is the share of such seeds.
SIM := $(GO) test -count=1 -timeout 6h -v -run '^TestSeeds$$' ./integration/sim $(if $(REPLICATED),-replicated) $(if $(TIERED),-tiered) \
	$(if $(DISKLESS),-diskless) $(if $(SICK),-replicated -sick $(SICK))
sim:
ifeq ($(origin N),file)
	$(SIM) -seeds 1 -seed $(SEED) -watch
else
	$(SIM) -seeds $(N) -seed $(SEED) -shards $(shell getconf _NPROCESSORS_ONLN) $(if $(TWICE),-twice)
endif

# N histories of an operator's commands on whole nodes, from SEED on, on all cores: see integration/DESIGN.md. SEED
# alone repeats one, and prints its steps and the nodes' logs. WITHOUT='trim,move store' leaves steps out, and
# KINDS=store, migration, undo, live or growth plays only one kind of history.
KINDS ?= store,migration,undo,live,growth
OPERATOR := $(GO) test -count=1 -vet=off -timeout 6h -v -run '^TestHistories$$' ./integration/operator \
	-seed $(SEED) -without '$(WITHOUT)' -kinds $(KINDS)
operator:
ifeq ($(origin N),file)
	$(OPERATOR) -seeds 1 -watch
else
	$(OPERATOR) -seeds $(N) -shards $(shell getconf _NPROCESSORS_ONLN)
endif

# Histories and simulator with a bug planted, each in turn: every one has to be caught.
sabotage:
	$(GO) test -count=1 -timeout 1h -v -tags sabotage -run '^TestPlantedBugs.*AreCaught$$' ./log
	$(GO) test -count=1 -timeout 1h -v -tags sabotage -run '^TestPlantedBugs.*AreFound$$' ./integration/sim
	$(GO) test -count=1 -timeout 1h -v -tags sabotage -run '^TestPlantedBugsAreFound$$' ./integration/operator

# Apache Kafka's tools and Java clients, kcat and librdkafka against a node, one run each of Flink, Debezium and Spark,
# and the manual's client examples (needs a JDK, Maven, kcat, npm, and Debian's python3-confluent-kafka and postgresql).
clients: build
	$(GO) test -count=1 -timeout 55m -tags clients -skip Diskless ./integration/clients
	$(GO) test -count=1 -timeout 10m -tags clients -run '^TestClientExample' ./integration/docs

# The console in headless Chromium, on three nodes (needs chromium). SCREENSHOTS=DIR saves a picture of every page.
browser: build
	$(GO) test -v -vet=off -count=1 -timeout 15m -tags browser ./integration/browser

# Single sign-on and teams with a real Keycloak: the console, Kafka's Java clients and tools, and librdkafka (needs a
# JDK, Maven, Python and chromium).
keycloak: build
	$(GO) test -v -vet=off -count=1 -timeout 20m -tags keycloak ./integration/keycloak

# The packages, the image, the Compose files, the Helm chart, the dashboard and the alerts (needs root, and the programs
# that `.ci/install verify` installs).
deploy: build
	PATH="$$PATH:$(CURDIR)/bin/tools/bin" $(GO) test -v -vet=off -count=1 -timeout 15m -parallel 4 -tags deploy \
		./integration/deploy -skip TestKubernetes

# The Helm chart on a real Kubernetes of one node, under a producer (needs root, Debian, micromamba, SeaweedFS and the
# git history). CASE=scaling chooses a case.
kubernetes:
	PATH="$$PATH:$(CURDIR)/bin/tools/bin" $(GO) test -v -vet=off -count=1 -timeout 40m -parallel 4 -tags deploy \
		./integration/deploy -run 'TestKubernetes/$(CASE)'

# franz-go's own integration tests, against one node and against three; NODES=1 or NODES=3 chooses.
# RESTARTS=20s restarts one of three nodes that often; a test that fails then has to fail with Apache Kafka as well
# (needs Java and Maven).
FRANZ_GO_1 := -run '^TestClientsOwnTestsPass$$'
FRANZ_GO_3 := -run '^TestClientsOwnTestsPassOnThreeNodes$$'
franz-go: build
	$(GO) test -v -vet=off -count=1 -tags franzgo,$(TAGS) ./integration/franzgo \
		$(if $(RESTARTS),-timeout 90m -run Restarts,-timeout 20m -skip Diskless $(FRANZ_GO_$(NODES)))

# Faults on real processes, alone and in clusters: kills, pauses, network partitions, power cuts, and full, failing and
# corrupt disks (most cases need root). CASE=C05,kill chooses cases, RUNS=100 repeats each fault, and FOR=1m replays each
# case for that long. The report goes to bin/faults.md, or to FAULTS_PAGE. integration/DESIGN.md says how to list the
# cases, and has the other variables.
faults:
	FAULTS_REPORT=$(abspath $(FAULTS_REPORT)) FAULTS_PAGE=$(abspath $(FAULTS_PAGE)) $(GO) test -v -count=1 -timeout 120m -tags faults -run '^TestFaults$$' ./integration/faults

# Nodes of each release beside nodes of this tree, upgrades and rollbacks (needs the git history).
# SKEW='-before COMMIT' chooses another commit.
skew:
	$(GO) test -v -count=1 -timeout 30m -tags skew ./integration/skew $(SKEW)

# Tiered storage and restore on real processes, with STORE=seaweedfs (the default), minio or azurite (needs the programs
# that `.ci/install verify` installs). STORAGE='-run TestStorage/restore' chooses cases.
# Azurite has one thread, so it gets fewer clusters at a time.
storage: build
	TEST_STORE=$(STORE) $(GO) test -v -vet=off -count=1 -timeout 15m -tags storage \
		-parallel $(if $(filter azurite,$(STORE)),2,4) ./integration/seaweed ./integration/storage -skip Diskless $(STORAGE)

# Diskless topics on real processes: franz-go's tests, Kafka Streams, and kills, outages and a restore on SeaweedFS
# (needs Linux, and what `make storage` needs). DISKLESS='-run DisklessCases/racks' chooses cases.
diskless: build
	TEST_STORE=$(STORE) $(GO) test -v -vet=off -count=1 -timeout 20m -p 1 -parallel 4 -tags clients,franzgo,storage \
		./integration/franzgo ./integration/clients ./integration/storage -run Diskless $(DISKLESS)

# Iceberg tables of real processes, read by pyiceberg, DuckDB, ClickHouse and Spark (needs SeaweedFS, Java 17, Maven and
# Python 3.14).
# TABLES='-run TestTables/avro -readers duckdb' chooses cases, and leaves out Spark.
tables: build
	$(GO) test -v -vet=off -count=1 -timeout 20m -parallel 3 -tags tables ./integration/tables $(TABLES)

# Mirrors of three Apache Kafka nodes, of Kafka 2.8 with ZooKeeper and of another ottla, on real processes (needs a JDK,
# Maven, Python, jq and curl). MIRROR='-run TestKafka/crashes' chooses cases.
mirror: build
	$(GO) test -v -vet=off -count=1 -timeout 20m -parallel 3 -tags mirror ./integration/mirror $(MIRROR)

# Thousands of hostile connections against a node, a good client beside them: what that notices, and what the node needs for it.
# The attackers run when nobody else wants to (see integration/DESIGN.md); TMPDIR=/dev/shm takes the disk out of the question, PROFILES=folder keeps the node's profiles.
DURATION ?= 5m
CONNECTIONS ?= 5000
hostile:
	DURATION=$(DURATION) CONNECTIONS=$(CONNECTIONS) $(GO) test -v -count=1 -timeout 60m -tags hostile -run '^TestSiege$$' ./integration/hostile

# Three nodes with every feature on, under faults, for FOR (needs root, FUSE and Python 3.14). SEED chooses the faults.
# The report, the samples, profiles and logs go to bin/soak.
soak: build
	rm -rf bin/soak
	$(GO) test -v -vet=off -count=1 -timeout 0 -tags soak -run '^TestSoak$$' ./integration/soak \
		-for $(or $(FOR),2h) -seed $(SEED)

# What a request may cost in allocations, bytes on disk and system calls (needs strace for the last), against integration/gates/testdata/figures.txt. GATES=-rewrite accepts what
# it costs now.
gates:
	$(GO) test -vet=off -count=1 -timeout 10m -tags gates ./integration/gates $(GATES)

# Allocations and costs of the hot paths.
microbench:
	$(GO) test -run '^$$' -bench . -benchmem ./log/... ./protocol/...

# Measures the main workloads beside Apache Kafka, and rewrites their table and charts in docs/performance.md (needs
# Linux, Java, Maven, 15 GB of disk and about 75 minutes). BENCH=-list names all workloads, and BENCH='-run failover'
# runs some without touching the docs. integration/bench/README.md has the methods.
BENCH ?= -run headline -rounds 3 -steady 90s -docs docs
bench: build
	$(GO) run ./integration/bench -json bin/bench.json $(BENCH)

# Rewrites the generated parts of the manual: the configuration, CLI, metrics and API references, and the import graph.
docs:
	$(GO) test -vet=off -count=1 -run 'Generated|Reference' ./integration/docs ./integration/tidy ./cmd/ottla -rewrite

generate:
	$(GO) generate ./...
