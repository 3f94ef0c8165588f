# Everything here works on a fresh machine with git, make and any Node with npm: the Node that debros
# is built for comes with the dependencies.

NPM_RUN = npm run --silent

.DEFAULT_GOAL := help
.PHONY: help install build client binary deb run run-node run-gateway build-anchat run-anchat test test-changed bench lint format clean

help: ## Show what make can do
	@awk 'BEGIN { FS = ":.*## " } /^[a-z-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@echo
	@echo "  CONFIG=FILE   a configuration for run-node, which then decides nothing by itself"

node_modules/.package-lock.json: package.json package-lock.json
	@node scripts/install.js
	@touch $@

anchat/node_modules/.package-lock.json: anchat/package-lock.json
	@node scripts/install.js anchat
	@touch $@

install: node_modules/.package-lock.json ## Install the dependencies

build: install ## Compile to dist/; programs that run are not disturbed
	$(NPM_RUN) build

client: build ## Pack debros-client, the client library alone, as a tarball
	@node_modules/.bin/node scripts/client-package.ts

binary: install ## Make dist/binary/debros, one executable that needs nothing else; ARCH=arm64 for that kind of machine
	@node_modules/.bin/node scripts/binary.ts

deb: binary ## Make a Debian package of it
	@node_modules/.bin/node scripts/deb.ts

run: build ## Start a three-node cluster in this terminal; Ctrl-C stops it
	@bin/debros dev

run-node: build ## Start one node: the first bootstraps a cluster, the next ones join it
	@bin/debros node $(if $(CONFIG),--config $(CONFIG),--auto configs)

run-gateway: build ## Start a gateway on port 8080, or ADDR, for the cluster on this machine
	@$(if $(ADDR),GATEWAY_ADDR='$(ADDR)') $(if $(NAMESPACE),GATEWAY_NAMESPACE='$(NAMESPACE)') \
		GATEWAY_REQUIRE_AUTH="$${GATEWAY_REQUIRE_AUTH:-local}" bin/gateway

build-anchat: build anchat/node_modules/.package-lock.json ## Build the chat: bin/anchat, and its web page
	@node_modules/.bin/node anchat/scripts/build.ts

run-anchat: build-anchat ## Chat with everybody on the cluster, as NAME; WEB=1 opens it as a web page
	@bin/anchat $(if $(WEB),--web) $(NAME)

test: install ## Build and run the first tier of tests; see docs/internals/testing.md for the others
	npm test
	@echo 'Not run: real processes, browsers, upgrades and faults. ".ci/run" adds them.'

test-changed: install ## Pass the tests that your changes can reach, the nearest first, within a minute
	@$(NPM_RUN) test:changed

bench: install ## Measure the tables of docs/performance.md (30 minutes; needs PostgreSQL and nginx; ETCD=PATH RQLITED=PATH)
	$(NPM_RUN) bench -- pages overview --short --pairs 4 --fetch-peers --out bench/results \
		$(if $(ETCD),--etcd $(ETCD)) $(if $(RQLITED),--rqlited $(RQLITED))

lint: install ## Check formatting, lint rules and types
	$(NPM_RUN) lint

format: install ## Format everything
	$(NPM_RUN) format

clean: ## Remove what was built and installed; data/ stays
	rm -rf dist node_modules anchat/dist anchat/node_modules
