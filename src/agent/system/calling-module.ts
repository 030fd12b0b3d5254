/** Identifies the module that called a function, from V8's call sites. */
import { unescape } from 'node:querystring'
import { getCallSites } from 'node:util'

export interface CallingModule {
  /** Its path or URL, without the query that loaders add to bypass their cache. */
  readonly file: string
  /** Differs if the file was compiled again. V8 may reuse the compilation of an unchanged file. */
  readonly evaluation: string
}

/** The frames of `findCallingModule` and of the function that wants to know its caller. */
const OWN_FRAMES = 2

/** Returns the module that called the caller of this function, or undefined if there is none. */
export function findCallingModule(): CallingModule | undefined {
  const prepareStackTrace: unknown = Reflect.get(Error, 'prepareStackTrace')
  const { stackTraceLimit } = Error
  let site: NodeJS.CallSite | undefined
  try {
    Error.stackTraceLimit = OWN_FRAMES + 1
    Error.prepareStackTrace = (_, sites) => void (site = sites[OWN_FRAMES])
    // Reading the stack makes V8 call that function.
    Reflect.get(new Error(), 'stack')
  } catch {
    // `Error` is read-only under --frozen-intrinsics.
  } finally {
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  }
  const url = site?.getScriptNameOrSourceURL()
  if (!url) return undefined
  const scriptId = getCallSites(OWN_FRAMES + 1)[OWN_FRAMES]?.scriptId
  const evaluation = [url, site?.getScriptHash(), scriptId].join(' ')
  // A bundler may load a file by its path at first, and by its URL after an edit.
  const file = url.startsWith('file:///')
    ? unescape(new URL(url).pathname)
    : url.replace(/\?.*/, '')
  return { file, evaluation }
}
