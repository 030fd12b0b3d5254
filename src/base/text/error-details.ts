/** Extracts codes and messages from arbitrary thrown values. */

/**
 * Returns the codes (such as EADDRINUSE or LEVEL_LOCKED) of an error and its causes, outermost
 * first.
 */
export function errorCodes(error: unknown): readonly string[] {
  return getCauseChain(error).flatMap(({ code }) => (typeof code === 'string' ? [code] : []))
}

/** Returns the message of the innermost cause that has one. */
export function errorMessage(error: unknown): string {
  const messages = getCauseChain(error).flatMap(({ message }) =>
    typeof message === 'string' && message !== '' ? [message] : [],
  )
  return messages.at(-1) ?? String(error)
}

interface ErrorLike {
  readonly code?: unknown
  readonly message?: unknown
}

/**
 * Returns an error and its causes, at most four in total. Errors are duck-typed, because native
 * modules throw errors from another realm. The first entry of an AggregateError counts as its
 * cause: Node tries every address of a host and wraps the failures in an error without a message.
 */
function getCauseChain(error: unknown): readonly ErrorLike[] {
  const links: ErrorLike[] = []
  let next = error
  while (typeof next === 'object' && next !== null && links.length < 4) {
    links.push(next)
    next = 'cause' in next ? next.cause : 'errors' in next ? firstElement(next.errors) : undefined
  }
  return links
}

function firstElement(errors: unknown): unknown {
  return Array.isArray(errors) ? errors[0] : undefined
}
