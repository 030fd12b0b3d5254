/**
 * Reads the variables that functions have captured, through the debugger protocol. V8 does not document
 * the form of `[[Scopes]]`, so only the slow tier, whose Node version is pinned, may use this file. The
 * planted leaks in closures go unnoticed, and so fail their test, if that form changes.
 */
import { Session, type Runtime } from 'node:inspector'
import { assertDefined } from '../../../../src/base/assert.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'

/** A scope as the debugger presents it, such as `Closure (createLog)`. */
interface DebuggerScope {
  readonly description: string
  readonly object: Readonly<Record<string, unknown>>
}

interface Closure {
  /** The function that declares the variables; '' if it has no name. */
  readonly owner: string
  readonly variables: Readonly<Record<string, unknown>>
}

/** The debugger reaches values only through the global object. */
// oxlint-disable-next-line no-restricted-globals -- no clock is read from it
const GLOBALS = globalThis
const EXCHANGE_KEY = 'murmurClosureExchange'
/** All agents of a simulation share these scopes. */
const SHARED_SCOPE = /^(Global|Module|Script)/

export class ClosureReader {
  /** A function takes milliseconds to read, so its variables are kept as they were then. */
  private known = new WeakMap<object, Closure[]>()

  read(subject: object): Closure[] {
    return getOrCompute(this.known, subject, () => readClosures(subject))
  }

  /** The next reads show the variables that have been assigned since. */
  forget(): void {
    this.known = new WeakMap()
  }
}

/** A session in its own thread responds synchronously. */
function readClosures(subject: object): Closure[] {
  const exchange: { subject: object; scopes: DebuggerScope[] } = { subject, scopes: [] }
  const session = new Session()
  Reflect.set(GLOBALS, EXCHANGE_KEY, exchange)
  session.connect()
  const ids: { subject?: string | undefined; scopes?: string | undefined } = {}
  session.post(
    'Runtime.evaluate',
    { expression: `${EXCHANGE_KEY}.subject` },
    (_, { result }: Runtime.EvaluateReturnType) => {
      ids.subject = result.objectId
    },
  )
  const query = { objectId: assertDefined(ids.subject, 'a response'), ownProperties: true }
  session.post(
    'Runtime.getProperties',
    query,
    (_, { internalProperties }: Runtime.GetPropertiesReturnType) => {
      ids.scopes = internalProperties?.find(({ name }) => name === '[[Scopes]]')?.value?.objectId
    },
  )
  const functionDeclaration = `function () { ${EXCHANGE_KEY}.scopes = Array.from(this) }`
  // A native or bound function has no scopes.
  if (ids.scopes !== undefined)
    session.post('Runtime.callFunctionOn', { objectId: ids.scopes, functionDeclaration })
  session.disconnect()
  Reflect.deleteProperty(GLOBALS, EXCHANGE_KEY)
  return exchange.scopes
    .filter(({ description }) => !SHARED_SCOPE.test(description))
    .map(({ description, object }) => ({
      owner: /\((.*)\)/.exec(description)?.[1] ?? '',
      variables: Object.fromEntries(
        Object.keys(object).map((name) => [name, readVariable(object, name)]),
      ),
    }))
}

/** A variable whose declaration the function never reached holds nothing, and throws when it is read. */
function readVariable(scope: DebuggerScope['object'], name: string): unknown {
  try {
    return scope[name]
  } catch {
    return undefined
  }
}
