/** The files that assemble an agent and its data planes, and the tests that must notice each removal. */

interface Assembly {
  readonly files: readonly string[]
  /** They must run their agents in their own thread, and use only what `test-thread.ts` exports. */
  readonly tests: readonly string[]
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
    files: ['src/features/kv/agent/external/external-data-plane.ts'],
    tests: [
      'test/features/kv/agent/external-assembly.medium.test.ts',
      'test/features/kv/agent/restored-agents.medium.test.ts',
    ],
  },
]
