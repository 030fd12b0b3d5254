/**
 * The files that connect an agent's parts, and the tests that must notice each removal from them.
 * From Jest, those tests may use only what `test-thread.ts` exports.
 */
export const ASSEMBLIES = [
  {
    files: ['src/agent/assembly.ts', 'src/agent/runtime/node-storage.ts'],
    tests: ['test/agent/assembly.test.ts'],
  },
]
