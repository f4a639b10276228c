# raftsman: what one can do. `make` alone prints it.

SHELL       := /bin/bash
.DEFAULT_GOAL := help
VERSION     := v$(shell ./deploy/packages/version.sh)
REVISION    := $(shell git rev-parse HEAD 2>/dev/null || echo unknown)
LDFLAGS     := -s -w -X main.buildVersion=$(VERSION)
# Binaries, tests and linters compile with the same flags, so that they share the build
# cache. Debug information takes time to generate, and nothing here links it.
OWN_GOFLAGS := $(shell go env GOFLAGS)
export GOFLAGS := $(OWN_GOFLAGS) -trimpath '-gcflags=all=-dwarf=false -c=1'
# The compiler and the linker yield the CPU to running tests, use one core each, and
# collect garbage only near the memory limit.
BUILD       := -toolexec 'nice -n 19 env GOMAXPROCS=1 GOGC=off GOMEMLIMIT=768MiB'
IN_MEMORY    = -exec 'env TMPDIR=$(shell ./test/tmpdir.sh)'
ON_LOOPBACK  = $(CURDIR)/test/loopback.sh env TMPDIR=$(shell ./test/tmpdir.sh)
STATIC      := CGO_ENABLED=0 go build $(BUILD) -ldflags '$(LDFLAGS)'
TEST        := CGO_ENABLED=0 go test $(BUILD) -vet=off -count=1 $(VERBOSE)
RACE        := CGO_ENABLED=1 go test $(BUILD) -vet=off -count=1 $(VERBOSE) -race -tags invariants
# The flags for simulated time. See docs/adr/0028-simulation.md.
SIMULATED    = $(shell CGO_ENABLED=0 GOFLAGS="$(GOFLAGS)" go run ./internal/testkit/simgo) -tags=invariants,simulation -ldflags=-checklinkname=0
SIMULATION   = $(TEST) $(SIMULATED) -v -timeout 0 ./test/simulation
ETCD_IMAGE_OFFICIAL := gcr.io/etcd-development/etcd:v3.7.5
# Debian 12 has 3.4.
OLDER_ETCD  ?= debian 3.5.37 3.6.18
ETCD_TESTS  := Etcd(Lost|Split|WithoutLeader|OutOfSpace|Snapshot|TLS|Users)|WithoutEtcd|ProbesWithoutEtcd|KeysDeletedByHand|EtcdctlManual
FUZZTIME    ?= 30s
# Packages with files for the build tag next: see internal/model/featurelevel.
NEXT        := ./internal/model/featurelevel ./internal/cluster ./internal/replica/partition ./internal/raftnet
# The packages of `make test`. Those that take longest start first, so that the others
# compile meanwhile. One that needs large tools is left to test-long.
QUICK        = $(addprefix ./,internal/storage/wal internal/raftnet internal/storage/seglog pkg/replication internal/etcd/etcdmember pkg/election \
	internal/testkit/testcluster internal/cli internal/bootstrap/discovery pkg/node internal/backup internal/kafka internal/httpapi/rpc internal/torture) \
	$(filter-out %/api/protogen,$(shell go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...))
# The packages that lay out bytes on disks and replicate them.
DATA_PATH   := ./internal/storage/... ./internal/model/record/... ./pkg/replication
# Models and sweeps over many inputs that use their subject from one goroutine. The race
# detector makes them ten times slower, and other tests cover their code with it.
SWEEPS      := ^Test(.*Model|SplitModelNeedsEachRule|Graft|CompactCrashes|Memory|Edits|ReadBehindDamage|BatchTornAtEverySector|TornStaysTorn|WriteAmplification|MissingAtTheEnds|SameAsBolt)$$

.PHONY: help
help:
	@awk -F ':.*## ' '/^##@ / {printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-23s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

##@ Build

.PHONY: build
build: ## build bin/raftsman, static
	$(STATIC) -o bin/raftsman ./cmd/raftsman

.PHONY: build-next
build-next: ## build bin/raftsman-next, which stands for the next version in tests of upgrades
	CGO_ENABLED=0 go build $(BUILD) -tags next -ldflags '-s -w -X main.buildVersion=$(VERSION)-next' -o bin/raftsman-next ./cmd/raftsman

.PHONY: build-etcd
build-etcd: ## build bin/etcd and bin/etcdctl from the pinned modules, static
	$(STATIC) -o bin/etcd ./deploy/etcd/cmd/etcd
	$(STATIC) -o bin/etcdctl ./deploy/etcd/cmd/etcdctl

.PHONY: build-releases
build-releases: ## build the commits in test/compat/releases.txt from git history
	./test/compat/build.sh

.PHONY: build-macos
build-macos: ## cross-compile bin/raftsman-darwin-arm64 and -amd64, and the tests of `make test`
	for arch in arm64 amd64; do GOOS=darwin GOARCH=$$arch $(STATIC) -o bin/raftsman-darwin-$$arch ./cmd/raftsman || exit; done
	GOOS=darwin GOARCH=arm64 CGO_ENABLED=0 go list $(BUILD) -export -test $(QUICK) >/dev/null

.PHONY: proto
proto: ## make the Go code of api/raftsman/v1/*.proto, with nothing but Go
	go generate ./api/...

.PHONY: image
image: build ## build the container image raftsman:dev from bin/raftsman
	docker build -q -t raftsman:dev --build-arg VERSION=$(VERSION) --build-arg REVISION=$(REVISION) -f deploy/Dockerfile.binary bin

.PHONY: image-etcd
image-etcd: build-etcd ## build the container image raftsman-etcd:dev, where the official one can't be pulled
	docker build -q -t raftsman-etcd:dev -f deploy/etcd/Dockerfile bin

# What is published is built with the scripts' own flags.
packages release: GOFLAGS := $(OWN_GOFLAGS)

.PHONY: packages
packages: ## build .deb and .rpm of raftsman into dist/, for this machine or for ARCHS="amd64 arm64"
	./deploy/packages/build.sh

.PHONY: release
release: ## build packages, archives, images, the chart, bills of materials and checksums into dist/
	./deploy/release.sh

.PHONY: clean
clean: ## remove what was built
	rm -rf bin dist

##@ Run with Docker Compose

COMPOSE ?= $(shell command -v docker-compose >/dev/null && echo docker-compose || echo docker compose)

.PHONY: up
up: image ## build what is missing and start three etcd and three workers
	@export ETCD_IMAGE="$${ETCD_IMAGE:-$(ETCD_IMAGE_OFFICIAL)}"; \
	if ! docker image inspect "$$ETCD_IMAGE" >/dev/null 2>&1 && ! docker pull -q "$$ETCD_IMAGE" 2>/dev/null; then \
		echo "$$ETCD_IMAGE can't be pulled: building etcd from source"; \
		$(MAKE) --no-print-directory image-etcd && export ETCD_IMAGE=raftsman-etcd:dev; \
	fi; \
	$(COMPOSE) up -d && echo "brokers: $$(./deploy/brokers.sh)" && echo "schema registry: http://127.0.0.1:$${HTTP_PORT:-8080}/registry"

.PHONY: down
down: ## stop the containers; their data stays (docker-compose down -v removes it)
	$(COMPOSE) stop

##@ Test with nothing but Go

.PHONY: test
test: ## the quick tests, with clusters in simulated time; needs only Go; PKG=./internal/cli RUN=TestName for some
	@$(TEST) $(SIMULATED) $(IN_MEMORY) -short -p 4 -parallel 8 -timeout 20m -run '$(value RUN)' $(or $(PKG),$(QUICK)) $(ARGS)

.PHONY: test-tcp
test-tcp: ## the same in real time over TCP, with an unchanged Go
	@$(TEST) -tags invariants $(IN_MEMORY) -short -p 4 -parallel 8 -timeout 40m -run '$(value RUN)' $(or $(PKG),$(QUICK)) $(ARGS)

.PHONY: test-long
test-long: ## the tests that -short skips or shortens, on disk, and the build tag next
	./test/long.sh env $(TEST) -tags invariants -p 2 -parallel 8 -timeout 20m
	$(TEST) ./internal/storage/vfs
	$(TEST) $(IN_MEMORY) -short -p 4 -tags next $(NEXT)

.PHONY: test-examples
test-examples: ## the examples of pkg/, in a module with another path
	CGO_ENABLED=0 ./test/examples.sh $(BUILD) -vet=off -count=1

.PHONY: test-simulation
test-simulation: ## scenarios in simulated time, and six minutes of faults with the operator, which must replay
	$(if $(CI),RAFTSMAN_DRIVER=simulated) RAFTSMAN_HOURS=0.1 $(SIMULATION) -timeout 20m -skip '^Test(Simulation|Operator)$$'

.PHONY: test-operator
test-operator: ## single procedures of the automated operator, in simulated time and without other faults
	$(SIMULATION) -timeout 20m -run '^TestOperator$$'

.PHONY: test-ageing
test-ageing: ## churn a cluster for 20 rounds; its use of memory, files and etcd must level off; needs Linux
	$(TEST) $(IN_MEMORY) -tags ageing ./test/ageing $(AGEING)

##@ Check before a large change

.PHONY: check
check: lint build-macos test-examples test-long test-simulation test-race ## lint, the macOS builds, the examples, long tests, a short simulation, the race detector; needs a C compiler

.PHONY: lint
lint: lint-patches lint-new-files lint-go ## all Go files, new files in other languages, and that planted bugs apply; needs shellcheck

lint-%:
	./test/lint/$*.sh

.PHONY: test-race
test-race: precompile ## the quick tests with the race detector
	@$(RACE) $(IN_MEMORY) -short -skip '$(SWEEPS)' -p 2 -parallel 2 -timeout 60m $(filter-out %/torture,$(QUICK))
	@$(RACE) $(IN_MEMORY) -short -parallel 1 ./internal/torture # alone, because its nodes have leases of 2 s

.PHONY: test-race-core
test-race-core: ## the race detector on storage, replication and partitions
	@$(RACE) $(IN_MEMORY) -short -skip '$(SWEEPS)' -p 3 -parallel 3 ./pkg/replication ./internal/replica/partition/... $(addprefix ./internal/storage/,wal seglog manifest vfs)

.PHONY: precompile
precompile: ## fill the build cache for test-race
	@CGO_ENABLED=1 go list $(BUILD) -race -tags invariants -export -test -deps $(QUICK) >/dev/null

.PHONY: test-compat
test-compat: export RAFTSMAN_RELEASES := last
test-compat: build build-etcd build-releases ## the previous release's documented commands, examples and names still work; needs Linux, curl and jq
	$(TEST) $(IN_MEMORY) -timeout 20m -parallel 6 -tags compat -run '$(value RUN)' ./test/compat

.PHONY: test-chart
test-chart: build ## lint and render the Helm chart; installs Helm, unless HELM=PATH names one
	HELM=$${HELM:-$$(./deploy/helm/install-helm.sh)} && export HELM && $(TEST) -tags chart ./test/chart

# The second tier. The first is .ci/run.
SOAK ?= prepare test test-tcp test-long test-race test-examples build-macos test-compat test-processes test-etcd test-budgets test-clients-all \
	test-differential test-azure test-libreoffice test-keycloak test-firefox test-testcontainers test-bench test-arm64 test-publish test-kubernetes \
	test-publish-kubernetes ageing test-simulation test-operator sweep simulate torture torture-secure mutations fuzz-planted compat-planted torture-planted

.PHONY: soak
soak: ## every other test, with a new seed; takes hours, needs root and can be resumed; SOAK=simulate or SKIP=test-kubernetes chooses stages
	@./test/soak.sh $(filter-out $(SKIP),$(SOAK))

##@ Test with real processes, clients and containers

.PHONY: prepare
prepare: ## install what lint and the system tests need, and start Docker; needs root on Debian
	./test/system/prepare.sh

.PHONY: test-system
test-system: test-processes test-clients ## tests with real processes, clients and containers; needs root

SMOKE := README|Compose|UpgradeFromRelease|LeaderKilled|PowerLoss|RollingRestart|EtcdctlManual|ThreeMachinesOneCommand|SecuredFromTheStart|WithoutEtcd

# A scenario of each test of neighbours. They run one after the other, so the rest is left to test-processes.
SMOKE_NEIGHBOURS := throttled-senders|long-polls|schema-checks|one-shot-groups|large-share-sessions|costly-records

.PHONY: test-smoke
test-smoke: ## ten system tests, six noisy neighbours, and the Java and librdkafka clients; needs root
	$(MAKE) --no-print-directory test-processes RUN='^Test($(SMOKE))$$|^TestNeighbours/^($(SMOKE_NEIGHBOURS))$$' \
		ARGS='-short -skip "TestUpgradeFromRelease//(catch-up|boltdb)"' NEXT_BINARY=
	$(MAKE) --no-print-directory test-clients RUN='^TestMatrix$$/alone/^(java-4|librdkafka)$$'

NEXT_BINARY ?= build-next

# The tools that the test of packages runs are compiled first, and not beside running clusters.
.PHONY: test-processes
test-processes: prepare build $(NEXT_BINARY) build-etcd build-releases ## test-system without test-clients
ifndef RUN
	CGO_ENABLED=0 go -C deploy/tools tool -n nfpm >/dev/null
	$(STATIC) -o /dev/null ./deploy/sbom
	./test/install-minio.sh >/dev/null
endif
	./test/failures.sh env $(TEST) $(IN_MEMORY) -tags system -parallel 4 -timeout 90m -v -run '$(value RUN)' ./test/system/... $(ARGS)

.PHONY: test-etcd
test-etcd: prepare build build-etcd ## the system tests of etcd, with the older servers that raftsman supports
	for version in $(OLDER_ETCD); do \
		ETCD=$$(./test/install-etcd.sh $$version) && export ETCD && $$ETCD --version && \
		./test/failures.sh env $(TEST) $(IN_MEMORY) -tags system -parallel 4 -timeout 20m -v -run '^Test($(ETCD_TESTS))$$' ./test/system || exit; \
	done

.PHONY: test-azure
test-azure: prepare build build-etcd ## the Azure store, tiering and backups on Azurite; needs npm
	$(TEST) $(IN_MEMORY) -tags system,azurite -timeout 15m -v -run '^TestAzurite$$' ./internal/storage/objstore ./test/system

.PHONY: test-keycloak
test-keycloak: prepare build build-etcd ## the console's single sign-on, in Chromium against Keycloak
	$(TEST) $(IN_MEMORY) -tags system,keycloak -timeout 15m -v -run '^TestKeycloak$$' ./test/system

.PHONY: test-firefox
test-firefox: build build-etcd ## the console's logins and times, in Debian's Firefox; needs root
	./test/system/prepare.sh firefox-esr
	$(TEST) $(IN_MEMORY) -tags system,firefox -timeout 15m -v -run '^TestFirefox$$' ./test/system

.PHONY: test-testcontainers
test-testcontainers: prepare image ## the manual's recipes for Testcontainers, in Java and Python; needs root
	./test/clients/testcontainers/run.sh

.PHONY: test-libreoffice
test-libreoffice: ## the console's CSV export, opened in LibreOffice; needs root
	./test/system/prepare.sh libreoffice-calc-nogui
	$(TEST) -tags libreoffice -v -run '^TestLibreOffice' ./internal/httpapi/dashboard

.PHONY: test-budgets
test-budgets: build build-etcd ## offer a node with 1 GiB ten times each memory budget; needs 12,000 open files
	$(TEST) -tags system -timeout 60m -v ./test/system -run '^TestBudgets$$' -budgets

.PHONY: test-kubernetes
test-kubernetes: build ## the Helm chart on a real Kubernetes; needs root, cgroup v1 and micromamba; RUN=Evictions for one scenario
	$(TEST) -tags kubernetes -exec $(CURDIR)/test/kubernetes/run.sh -parallel 3 -timeout 40m -v -run '$(value RUN)' ./test/kubernetes $(ARGS)

.PHONY: test-publish
test-publish: ## publish a tag of a scratch clone to a registry and a mock of GitHub on loopback, and run the image; needs root
	./test/system/prepare.sh qemu-user-static
	./test/publish/prepare.sh
	$(TEST) -tags publish -exec '$(ON_LOOPBACK)' -timeout 20m -v -run '$(value RUN)' ./test/publish

.PHONY: test-publish-kubernetes
test-publish-kubernetes: build ## install the chart and the image from that registry; needs what test-kubernetes needs
	./test/publish/prepare.sh
	$(TEST) -tags publish,kubernetes -exec $(CURDIR)/test/kubernetes/run.sh -timeout 20m -v -run '^TestChartInstalls$$' ./test/publish

.PHONY: test-arm64
test-arm64: build ## the tests of storage, records and replication under QEMU, and data that moves between amd64 and arm64; needs root
	./test/system/prepare.sh qemu-user-static
	GOARCH=arm64 $(STATIC) -o bin/raftsman-arm64 ./cmd/raftsman
	$(TEST) -exec '$(ON_LOOPBACK)' -tags system,qemu -timeout 15m -v -run '^TestArm64$$' ./test/system
	GOARCH=arm64 $(TEST) -tags invariants -exec '$(ON_LOOPBACK) qemu-aarch64-static' -short -p 2 -timeout 60m -run '$(value RUN)' $(or $(PKG),$(DATA_PATH))

.PHONY: test-clients
test-clients: prepare build build-etcd ## real clients against three nodes; needs root and a C compiler; RAFTSMAN_MINUTES=10: for longer
	cd test/clients && ../failures.sh go test $(BUILD) $(IN_MEMORY) -vet=off -count=1 -parallel 10 -timeout 40m -v -run '$(value RUN)' . $(ARGS)

.PHONY: test-clients-all
test-clients-all: ## every client in every test, Streams, Connect, Flink, Debezium and MirrorMaker 2; UPDATE=1 writes the manual's table
	./test/system/prepare.sh postgresql
	$(MAKE) --no-print-directory test-clients ARGS='-all $(if $(UPDATE),-update) $(ARGS)'

.PHONY: test-mirror
test-mirror: build build-etcd ## mirror Apache Kafka under kills, and move applications by the manual; needs a JDK, Maven and a C compiler
	cd test/clients && ../failures.sh go test $(BUILD) $(IN_MEMORY) -vet=off -count=1 -timeout 40m -v -run '^TestMirror' . -all $(ARGS)

.PHONY: test-differential
test-differential: ## the same requests to Apache Kafka and to raftsman, and schemas and payloads against Java's and Python's libraries; needs Python, Java, and Maven or KAFKA_JARS=DIR AVRO_JARS=DIR; UPDATE=1 records Kafka's responses
	export KAFKA_JARS="$${KAFKA_JARS:-$$(./test/clients/java/jars.sh)}" && \
	$(TEST) $(IN_MEMORY) -tags differential -parallel 8 ./test/differential -run '^TestKafka$$' $(if $(UPDATE),-update) && \
	$(TEST) $(IN_MEMORY) -tags differential -parallel 8 ./test/differential -skip '^TestKafka$$'
	AVRO_JARS="$${AVRO_JARS:-$$(./test/clients/java/jars.sh avro)}" SCHEMA_MODULES="$$(./test/clients/modules.sh schemas)" \
	$(TEST) -tags differential ./internal/schema -run 'Against(Java|Python)$$'

.PHONY: record-requests
record-requests: prepare build build-etcd ## record what real clients send, for FuzzRecorded; needs what test-clients needs
	cd test/clients && go test -count=1 -parallel 8 -timeout 20m -v -run '^TestRecord$$' . -record

##@ Search for faults

.PHONY: simulate
simulate: ## a cluster under faults, two that switch, and one with full disks, in simulated time; RAFTSMAN_HOURS=20 of each, from RAFTSMAN_SEED=1 on
	for kind in $(or $(RAFTSMAN_KIND),faults switches crowded); do RAFTSMAN_KIND=$$kind $(SIMULATION) -run '^TestSimulation$$' $(ARGS) || exit; done

.PHONY: sweep
sweep: ## give one node each fault that its seams generate, in simulated time; FAULTS='^file:segment:' for some
	RAFTSMAN_SWEEP='$(or $(value FAULTS),.)' $(SIMULATION) -run '^TestSweep$$' $(ARGS)

.PHONY: replay
replay: ## simulate RAFTSMAN_SEED twice for RAFTSMAN_HOURS; the histories must be identical
	RAFTSMAN_DRIVER=simulated $(SIMULATION) -run '^TestReplay$$'

TORTURE ?= --processes --operator --duration 10m $(if $(RAFTSMAN_SEED),--seed $(RAFTSMAN_SEED))

.PHONY: torture
torture: build ## torture a cluster of processes for ten minutes; TORTURE='--nodes 5 --seed 7 --duration 6h' for more
	bin/raftsman torture $(TORTURE)

.PHONY: torture-secure
torture-secure: build ## the same on a secured cluster, whose ports must refuse clients without a valid login
	bin/raftsman torture --processes --secure $(TORTURE)

HOURS_DIR ?= .cache/hours

.PHONY: hours
hours: ## six hours of torture and 1,000 simulated ones on one build, kept in HOURS_DIR; goes on where it was ended
	./test/torture/hours.sh $(HOURS_DIR) torture 6
	./test/torture/hours.sh $(HOURS_DIR) simulation 1000

.PHONY: ageing
ageing: ## the same with 100,000 operations, and a table of each quantity
	$(MAKE) --no-print-directory test-ageing AGEING='-v -timeout 0 -ids 100 -rounds 10'

.PHONY: stress
stress: ## repeat tests 30 times under CPU load: PKG=./internal/cluster RUN=TestName [COUNT=30] [TAGS=system]
	@RUN='$(value RUN)' FLAGS='$(if $(filter-out simulation,$(TAGS)),-tags=$(TAGS),$(SIMULATED))' ./test/stress.sh $(ARGS)

.PHONY: fuzz
fuzz: ## each fuzz target for FUZZTIME (30s); prints the hours
	@FUZZTIME=$(FUZZTIME) ./test/fuzz/run.sh

##@ Test the tests, with planted bugs

.PHONY: mutants
mutants: ## plant one-line bugs in the lines changed since main, and list those that no test finds: [ARGS='-n 100 -seed 7']
	@CGO_ENABLED=0 GOFLAGS="$(GOFLAGS) $(SIMULATED)" TMPDIR=$(shell ./test/tmpdir.sh) go run ./test/mutants $(ARGS)

.PHONY: mutations
mutations: ## plant design faults in copies of the code; the tests of its packages must find each
	@./test/mutations/run.sh

.PHONY: fuzz-planted
fuzz-planted: ## plant known bugs in copies of the code; the fuzz targets must find each
	@./test/fuzz/planted.sh

.PHONY: compat-planted
compat-planted: build build-etcd ## break compatibility in copies of the code; the checks must find each break
	@./test/compat/planted.sh $(PLANTED)

.PHONY: torture-planted
torture-planted: build ## plant known bugs in copies of the code; torture, the simulation or the sweep must find each
	@./test/torture/planted.sh

##@ Measure

.PHONY: bench
bench: ## Go benchmarks of each hop against another commit; ARGS='-base COMMIT -packages ./internal/storage/wal'
	cd test/bench && go run . hops $(ARGS)

.PHONY: build-bench
build-bench: build build-etcd ## build bin/bench
	cd test/bench && go build -o ../../bin/bench .

.PHONY: bench-peers
bench-peers: build-bench ## raftsman beside a Kafka server in memory, for hours; ARGS='-round 10s', as bench run -help
	bin/bench run $(ARGS)

.PHONY: bench-interfaces
bench-interfaces: build-bench ## each feature through each interface, against kcat; ARGS='-base PROGRAM', as bench interfaces -help
	bin/bench interfaces $(ARGS)

.PHONY: test-bench
test-bench: build-bench ## tests of the bench: its arithmetic, and a short round of each system; needs Java and Maven
	./test/install-minio.sh >/dev/null
	KAFKA_JARS="$$(./test/clients/java/jars.sh)" && CONNECT_JARS="$$(./test/clients/java/jars.sh connect)" && \
	export KAFKA_JARS CONNECT_JARS && \
	cd test/bench && ../failures.sh go test -count=1 -timeout 20m -v ./...
