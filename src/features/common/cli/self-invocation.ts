/** How this CLI starts another instance of itself. */

/** The executable and arguments that start another instance of this CLI. */
export interface Invocation {
  readonly program: string
  readonly args: readonly string[]
}

export const getSelfInvocation = (): Invocation => ({
  program: process.execPath,
  args: [...process.execArgv, ...process.argv.slice(1, 2)],
})
