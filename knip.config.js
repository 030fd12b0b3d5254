/**
 * Configures the search for unused files, exports and dependencies.
 *
 * @type {import('knip').KnipConfig}
 */
const config = {
  entry: [
    'src/{,client/}index.ts',
    'src/entry/*.ts',
    'src/features/channels/agent/socket-io.ts',
    'src/cli/main.ts',
    'src/features/*/cli/index.ts',
    'src/features/locks/cli/watcher.ts',
    'simulations/laboratory/{swarm,runner}/worker.ts',
    'src/features/dashboard/page/main.tsx',
    'scripts/*.mjs',
    'scripts/jest/{environment,framework,reporter,runner,sequencer,stalls}.mjs',
    'examples/**/*.ts',
    'examples/{engines,protocols}/*.mjs',
    'bench/requests/node-client.ts',
    'bench/{,large-rings/}*.ts',
    'bench/datacenters/{procedures,run-*}.ts',
    'test/end-to-end/*.ts',
    'test/simulations/swarm/{thread,coverage-thread,record-call}.ts',
    'test/agent/process/http-instance.ts',
    'test/features/channels/socket-instance.ts',
    'test/linearizability/{run.ts,share.mjs,burst.mjs}',
    'test/features/consul/clients/lifecycle.mjs',
    'test/**/*.soak.ts',
    'test/repository/mixed-clocks.ts',
    'book/workshop/{lesson,record,references}.ts',
    'test/released/{exports,record}-*.ts',
    'book/workshop/{lesson,record}.ts',
    'book/course/{mine,given/host}.ts',
    'book/course/given/watch.mjs',
    'book/course/{chapters,earlier,skeleton,solution,start}/*.ts',
    'book/interactive/*-{figure,box}.ts',
    'book/workshop/page/worker.ts',
  ],
  project: [
    '{src,simulations,test,examples,bench,book}/**/*.{ts,tsx}',
    '{scripts,examples}/**/*.mjs',
  ],
  ignoreExportsUsedInFile: true,
  // Dependencies whose use knip cannot see. The benchmarks load their baseline libraries by name.
  // consul, markdown-it, istanbul and jest-circus are loaded through `createRequire`, axe-core is read as files, and
  // oxfmt is run by path. Users of the socket.io adapter already have socket.io-adapter.
  ignoreDependencies: [
    'swim',
    'consistent-hash',
    'hashring',
    'cassandra-driver',
    'consul',
    'axe-core',
    'istanbul-lib-instrument',
    'jest-circus',
    'markdown-it',
    'oxfmt',
    'socket.io-adapter',
  ],
  ignoreBinaries: [
    'spin',
    'gcc',
    'prlimit',
    'mkfifo',
    'nsenter',
    'unshare',
    'ip',
    'go',
    'cc',
    'etcd',
    'psql',
    'mount',
    'umount',
    'pgrep',
    'debootstrap',
    'dnsperf',
    'haproxy',
    'redis-server',
    'prometheus',
  ],
}

export { config as default }
