/** A TypeDoc plugin for the API reference. */
import { Converter, DeclarationReflection, ReflectionKind } from 'typedoc'

/** @param {import('typedoc').Application} app */
export function load(app) {
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => removeDeprecated(project))
  ignoreRepeatedDeclarations(app.logger)
}

/**
 * Leaves out deprecated exports and members. typedoc.json lists the package root last, so that a
 * name is documented in its entry point and the root's alias is only a link.
 *
 * @param {import('typedoc').ProjectReflection} project
 */
function removeDeprecated(project) {
  const declarations = project.getReflectionsByKind(
    ReflectionKind.SomeExport | ReflectionKind.SomeMember,
  )
  for (const each of declarations) if (isDeprecated(each)) project.removeReflection(each)
}

/**
 * TypeDoc overlooks the tag on a re-export and on a getter.
 *
 * @param {import('typedoc').Reflection} reflection
 */
function isDeprecated(reflection) {
  if (!(reflection instanceof DeclarationReflection)) return false
  const isAlias = reflection.sources?.[0]?.fullFileName.endsWith('/deprecated.ts') === true
  return isAlias || (reflection.getSignature ?? reflection).isDeprecated()
}

/**
 * A type that valibot infers lists the declaration of each field twice. TypeDoc then warns that it
 * must choose between two comments, and logs their locations. This drops the warning if they are
 * the same location.
 *
 * @param {import('typedoc').Logger} logger
 */
function ignoreRepeatedDeclarations(logger) {
  const warn = logger.warn.bind(logger)
  const info = logger.info.bind(logger)
  /** @type {string | undefined} */
  let pendingWarning
  Object.assign(logger, {
    /** @param {Parameters<typeof warn>} args */
    warn(...args) {
      if (args[0].includes('has multiple declarations with a comment')) pendingWarning = args[0]
      else warn(...args)
    },
    /** @param {string} message */
    info(message) {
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
