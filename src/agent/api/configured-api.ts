/** Chooses the API's address from the settings, and opens the API there. */
import { msg, setting } from '../../base/text/message.ts'
import { isExplicitlySet } from '../configuration/origins.ts'
import { coreAgentSettings, parseApiAddress } from '../configuration/settings.ts'
import type { ApiListenAddress } from '../configuration/settings.ts'
import { logMessage } from '../events/log.ts'
import { OperatorError } from '../failure.ts'
import type { ListenContext, SecurityProvider } from '../feature.ts'
import { isBeyondLoopback } from '../health/unauthenticated-api.ts'
import { usesDefaultBind, withFreePort } from '../joining/local-discovery.ts'
import { openApi, type Api } from './server.ts'

/** End of the warning logged if other hosts can reach an API that uses tokens without HTTPS. */
const PLAIN_HTTP_API_WARNING = msg`accepts API tokens over plain HTTP, so they can be read on the network. Set
    ${setting('apiCert')} and ${setting('apiKey')} to enable HTTPS.`

/** Opens the API at `api`, and falls back to `apiElse` if that fails. See `Configuration`. */
export async function openConfiguredApi(
  startup: ListenContext,
  security: SecurityProvider | undefined,
): Promise<Api | undefined> {
  const { configuration, log } = startup
  try {
    return await openApiAtAddress(configuration.api, startup, security)
  } catch (error) {
    if (configuration.apiElse === '' || !(error instanceof OperatorError)) throw error
    const opened = await openApiAtAddress(configuration.apiElse, startup, security)
    const outcome = opened ? `The API listens on ${opened.address}` : 'The API is disabled'
    const next = msg`${outcome}; to change that, set ${setting('api')} or MURMUR_AGENT_API.`
    logMessage(
      log,
      'info',
      msg`Cannot listen on MURMUR_API=${configuration.api}, so that variable applies only
      to CLI commands. ${next}`,
    )
    return opened
  }
}

async function openApiAtAddress(
  api: string,
  startup: ListenContext,
  security: SecurityProvider | undefined,
): Promise<Api | undefined> {
  const { configuration, log, access, checksUsers, host } = startup
  const { apiHosts, apiCert, apiKey } = configuration
  // An agent without a configured address uses the next free port if the default is taken.
  const isExplicitAddress =
    isExplicitlySet(configuration.origins, 'api') && configuration.apiElse === ''
  const mayChangePort =
    usesDefaultBind(configuration) && !isExplicitAddress && api === coreAgentSettings.api.default
  const listenAddress = api === 'off' ? undefined : parseApiAddress(api)
  if (listenAddress === undefined) return undefined
  const usesTls = apiCert !== '' || apiKey !== ''
  const certificate = usesTls ? await security?.openCertificate(startup) : undefined
  const sources = host.then((agent) => agent.sources)
  // With tokens, DNS rebinding is harmless because a foreign page has no token.
  const anyName = access !== undefined
  try {
    const options = { names: apiHosts, anyName, mayChangePort, access, checksUsers, certificate }
    const open = (address: ApiListenAddress): Promise<Api> => openApi(address, sources, options)
    const opened =
      'port' in listenAddress && mayChangePort
        ? await withFreePort(listenAddress.port, (port) => open({ ...listenAddress, port }))
        : await open(listenAddress)
    if (access && !certificate && isBeyondLoopback(opened.address))
      logMessage(log, 'warn', msg`The API at ${opened.address} ${PLAIN_HTTP_API_WARNING}`)
    return opened
  } catch (error) {
    certificate?.close()
    throw error
  }
}
