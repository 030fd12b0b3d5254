/** The example of a store with the TypeScript library, as a script that can be bundled. */
await import('../../examples/store/store.ts')
