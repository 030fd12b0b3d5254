/**
 * Keeps requests for a loopback address from the proxy that Node.js takes from the environment
 * (`NODE_USE_ENV_PROXY`). Node exempts no address by itself, so the proxy would get the API token,
 * and then connect to its own host.
 */
import { Agent, type AgentOptions, type RequestOptions } from 'node:http'
import { isLoopback } from '../base/address.ts'

/** What sends the requests of `fetch`, in its library undici. */
interface Dispatcher {
  readonly constructor: new (options: object) => Dispatcher
  /** Called for each redirect too. */
  dispatch(request: { readonly origin: string }, handler: unknown): boolean
}

/** Where undici's `setGlobalDispatcher` stores its argument. */
const GLOBAL_DISPATCHER = Symbol.for('undici.globalDispatcher.2')
const globals: typeof globalThis & { readonly [GLOBAL_DISPATCHER]?: Dispatcher } = globalThis

/** The other names of the local host, as a URL spells them. The last two reach it by convention. */
const LOCAL_HOST = /^((.+\.)?localhost\.?|\[::1\]|\[::ffff:7f\w\w:\w+\]|0\.0\.0\.0|\[::\])$/

/** Has the options of Node's global agent, without the proxy. */
const directAgent = new Agent({ keepAlive: true, timeout: 5000 })
let directDispatcher: Dispatcher | undefined

/** Returns the options with which `http.request` reaches a loopback URL directly. */
export function getDirectRequestOptions(url: string): RequestOptions {
  return isLoopbackUrl(url) ? { agent: directAgent } : {}
}

/** Returns the same for `fetch`. They are empty if the application has set its own dispatcher. */
export function getDirectFetchOptions(): object {
  const proxied = globals[GLOBAL_DISPATCHER]
  if (proxied?.constructor.name !== 'EnvHttpProxyAgent' || !usesEnvironmentProxy()) return {}
  // Node exports no dispatcher class, but this one connects directly if it has no proxy.
  const direct = (directDispatcher ??= new proxied.constructor({ httpProxy: '', httpsProxy: '' }))
  const dispatcher: Pick<Dispatcher, 'dispatch'> = {
    dispatch: (request, handler) =>
      (isLoopbackUrl(request.origin) ? direct : proxied).dispatch(request, handler),
  }
  return { dispatcher }
}

/** Node's flag, its variable and `http.setGlobalProxyFromEnv` all configure the global agents. */
function usesEnvironmentProxy(): boolean {
  return (['node:http', 'node:https'] as const).some((name) => {
    const agent: Agent & { options?: AgentOptions } = process.getBuiltinModule(name).globalAgent
    return agent.options?.proxyEnv !== undefined
  })
}

function isLoopbackUrl(url: string): boolean {
  const { hostname } = new URL(url)
  return isLoopback(hostname) || LOCAL_HOST.test(hostname)
}
