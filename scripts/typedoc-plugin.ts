/** A TypeDoc plugin for the API reference. */
import type { Application, Logger } from 'typedoc'

export function load(app: Application) {
  ignoreRepeatedDeclarations(app.logger)
}

/**
 * A type that valibot infers lists the declaration of each field twice. TypeDoc then warns that it
 * must choose between two comments, and logs their locations. This drops the warning if they are
 * the same location.
 */
function ignoreRepeatedDeclarations(logger: Logger) {
  const warn = logger.warn.bind(logger)
  const info = logger.info.bind(logger)
  let pendingWarning: string | undefined
  Object.assign(logger, {
    warn(...args: Parameters<typeof warn>) {
      if (args[0].includes('has multiple declarations with a comment')) pendingWarning = args[0]
      else warn(...args)
    },
    info(message: string) {
      const warning = pendingWarning
      pendingWarning = undefined
      if (warning !== undefined) {
        const [, ...locations] = message.split('\n\t')
        if (new Set(locations).size === 1) return
        warn(warning)
      }
      info(message)
    },
  })
}
