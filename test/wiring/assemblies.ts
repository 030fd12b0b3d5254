/** The files that construct or start an agent's parts, and the tests that must notice each removal. */

interface Assembly {
  readonly files: readonly string[]
  /** They must run their agents in their own process. */
  readonly tests: readonly string[]
  /** Set if the tests use more of Jest than `test-thread.ts` exports. That is much slower. */
  readonly needsJest?: true
}

export const ASSEMBLIES: readonly Assembly[] = [
  {
    files: [
      'src/agent/assembly.ts',
      'src/agent/local-node.ts',
      'src/agent/runtime/node-storage.ts',
      'src/agent/runtime/vote-reporter.ts',
    ],
    tests: ['test/agent/assembly.medium.test.ts'],
  },
  {
    files: ['src/features/kv/agent/rows-data-plane.ts'],
    tests: [
      'test/features/kv/agent/embedded-assembly.medium.test.ts',
      'test/features/kv/agent/embedded-assembly-repair.medium.test.ts',
      'test/features/kv/agent/restored-agents.medium.test.ts',
    ],
  },
  {
    files: ['src/features/kv/agent/external-data-plane.ts'],
    tests: [
      'test/features/kv/agent/external-assembly.medium.test.ts',
      'test/features/kv/agent/restored-agents.medium.test.ts',
    ],
  },
  {
    files: [
      'src/agent/runtime/system-platform.ts',
      'src/features/common/agent/rpc/node-rpc.ts',
      'src/features/kv/agent/node-platform.ts',
    ],
    tests: ['test/agent/platform-contract.medium.test.ts'],
    needsJest: true,
  },
  {
    files: ['src/node/node-components.ts'],
    tests: [
      'test/agent/assembly.medium.test.ts',
      'test/locks/value-registers.medium.test.ts',
      'test/cluster/simulated/unique-name.medium.test.ts',
    ],
    needsJest: true,
  },
  {
    files: [
      'src/agent/start.ts',
      'src/agent/running-agent.ts',
      'src/agent/loaded-features.ts',
      'src/agent/api/configured-api.ts',
      'src/agent/runtime/agent-sources.ts',
      'src/agent/runtime/components.ts',
      'src/agent/runtime/join-status.ts',
      'src/agent/runtime/network-checks.ts',
      'src/agent/runtime/seed-contact.ts',
      'src/agent/runtime/shutdown.ts',
      'src/agent/runtime/watch-address.ts',
      'src/compose/agent.ts',
    ],
    tests: [
      'test/agent/assembly.medium.test.ts',
      'test/compose/embedded.test.ts',
      'test/agent/agent.slow.test.ts',
      'test/agent/ephemeral.slow.test.ts',
      'test/agent/operator-mistakes.slow.test.ts',
      'test/agent/health/reopen-listeners.slow.test.ts',
      'test/agent/health/unused-links.slow.test.ts',
    ],
    needsJest: true,
  },
  {
    files: ['src/features/channels/index.ts', 'src/features/channels/agent/application-rpc.ts'],
    tests: ['test/features/channels/channel.medium.test.ts'],
    needsJest: true,
  },
  {
    files: ['src/features/consul/index.ts'],
    tests: [
      'test/features/consul/calls.medium.test.ts',
      'test/features/consul/patroni-services.slow.test.ts',
    ],
    needsJest: true,
  },
  {
    files: ['src/features/dashboard/index.ts'],
    tests: ['test/features/dashboard/dashboard.slow.test.ts'],
    needsJest: true,
  },
  {
    files: ['src/features/dns/index.ts'],
    tests: ['test/features/dns/loopback-addresses.slow.test.ts'],
    needsJest: true,
  },
  {
    files: ['src/features/doctor/index.ts'],
    tests: [
      'test/features/doctor/overload.medium.test.ts',
      'test/features/doctor/doctor-report.test.ts',
    ],
    needsJest: true,
  },
  {
    files: [
      'src/features/kv/index.ts',
      'src/features/kv/agent/open-embedded.ts',
      'src/features/kv/agent/open-external.ts',
      'src/features/kv/agent/open-storage.ts',
    ],
    tests: [
      'test/features/kv/agent/agents.slow.test.ts',
      'test/features/kv/agent/external-store.slow.test.ts',
    ],
    needsJest: true,
  },
  {
    files: ['src/features/locks/index.ts'],
    tests: [
      'test/features/locks/api.medium.test.ts',
      'test/features/locks/release-after-rotation.slow.test.ts',
      'test/features/locks/agents.slow.test.ts',
    ],
    needsJest: true,
  },
  {
    files: ['src/features/monitoring/index.ts'],
    tests: [
      'test/golden/metrics.medium.test.ts',
      'test/features/monitoring/prometheus.slow.test.ts',
    ],
    needsJest: true,
  },
  {
    files: ['src/features/recording/index.ts'],
    tests: ['test/features/recording/replay.slow.test.ts'],
    needsJest: true,
  },
  {
    files: ['src/features/security/index.ts'],
    tests: [
      'test/features/security/api/access.medium.test.ts',
      'test/features/security/encryption/agents.slow.test.ts',
    ],
    needsJest: true,
  },
  {
    files: ['src/features/services/index.ts'],
    tests: ['test/features/services/agents.slow.test.ts'],
    needsJest: true,
  },
  {
    files: ['src/features/sharding/index.ts'],
    tests: ['test/features/sharding/agents.medium.test.ts'],
    needsJest: true,
  },
]
