/**
 * The files that connect an agent's parts, and the tests that must notice each removal from them.
 * From Jest, those tests may use only what `test-thread.ts` exports.
 */
export const ASSEMBLIES = [
  {
    files: [
      'src/agent/assembly.ts',
      'src/agent/local-node.ts',
      'src/agent/runtime/node-storage.ts',
    ],
    tests: ['test/agent/assembly.test.ts'],
  },
  {
    files: ['src/features/kv/agent/rows-data-plane.ts'],
    tests: [
      'test/features/kv/agent/embedded-assembly.test.ts',
      'test/features/kv/agent/embedded-assembly-repair.test.ts',
      'test/features/kv/agent/restored-agents.medium.test.ts',
    ],
  },
  {
    files: ['src/features/kv/agent/external-data-plane.ts'],
    tests: [
      'test/features/kv/agent/external-assembly.test.ts',
      'test/features/kv/agent/restored-agents.medium.test.ts',
    ],
  },
]
