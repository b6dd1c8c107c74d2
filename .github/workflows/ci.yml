name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
  # Tries the latest Node.js, since the option `server` reads undocumented properties, which a new
  # version can change.
  schedule:
    - cron: '17 4 * * 1'

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  # The commands of the README, with Node.js alone.
  quick:
    name: ${{ matrix.os }}, Node.js ${{ matrix.node }}
    runs-on: ${{ matrix.os }}
    # The tests have never run on Windows and macOS, so a failure there does not block a release.
    continue-on-error: ${{ matrix.os != 'ubuntu-latest' }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
        node: ${{ fromJSON(github.event_name == 'schedule' && '["latest"]' || '["20.19", "22.12", "24", "26"]') }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      # A hanging step must fail by itself, since the job's timeout would cancel the job.
      - run: npm start -- --for 10
        timeout-minutes: 2
      - run: npm test && npm test -- --stage standard system/server/
        timeout-minutes: 20
        env:
          # With CI=true, a test fails instead of being skipped if its program is missing.
          CI: 'false'
      - run: npm run check:all

  # Every test file. They need Debian 12 for Serf, Consul and etcd, and privileges for network namespaces.
  all:
    name: Debian, shard ${{ matrix.shard }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1/5, 2/5, 3/5, 4/5, 5/5]
    env:
      SHARD: ${{ matrix.shard }}
      XDG_CACHE_HOME: /var/cache
      DEBIAN_ARCHIVE: ${{ vars.DEBIAN_ARCHIVE }}
    container:
      image: node:20-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility tests build the previous release from its commit.
          fetch-depth: 0
      - run: git config --global --add safe.directory '*'
      # The built releases, the servers and the lines of Node.js.
      - uses: actions/cache@v4
        with:
          path: /var/cache/folkmoot
          key: tools-${{ hashFiles('test/support/released.ts', 'test/support/servers/*.sh', 'test/package/installations.ts', 'test/package/*/package-lock.json') }}
      - run: bash .ci/run --all
