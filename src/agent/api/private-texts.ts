/**
 * The public form of each response that can hold a private text: the value of an application setting,
 * or the output of a check. Without API tokens, other users of the host get that form.
 *
 * Each function returns undefined if there is nothing to withhold. The user is then not looked up.
 */
import { command, msg } from '../../base/text/message.ts'
import {
  FINDINGS_METADATA_KEY,
  REQUESTS_METADATA_KEY,
  UNHEALTHY_SERVICES_METADATA_KEY,
} from '../../base/metadata-keys.ts'
import type { DeepReadonly } from '../../client/api/response-types.ts'
import type { RouteResponse } from '../../client/api/route-types.ts'
import type { Route } from '../../client/api/routes.ts'
import { decodeChangeRequests } from '../../cluster/change-request.ts'
import { isCustomSetting } from '../../cluster/cluster-settings.ts'
import { hasCheckOutput, isCheckOutput, WITHHELD } from '../../reports/check-output.ts'
import { decodeFindings } from '../../reports/metadata/findings-metadata.ts'
import { decodeServiceHealth } from '../../reports/metadata/service-health-metadata.ts'
import type { EmittedEvent } from '../events/event-types.ts'
import { errorResponse } from './error-response.ts'

type Body<R extends Route> = DeepReadonly<RouteResponse<R>>
type Query = Readonly<Record<string, string>>

/** A method, so that the function of each route is assignable to that of any. */
interface Withholding<Whole> {
  withhold(body: Whole, query: Query): object | undefined
}

const PUBLIC_FORMS: { readonly [R in Route]?: Withholding<Body<R>>['withhold'] } = {
  'GET /v1/config': withholdSettings,
  'GET /v1/cluster': withholdReasons,
  'GET /v1/services': (body) =>
    withholdItems(body, 'services', body.services, (service) =>
      hasCheckOutput(service) ? { ...service, words: WITHHELD } : undefined,
    ),
  'GET /v1/doctor': (body) => withholdItems(body, 'findings', body.findings, withholdFinding),
  'GET /v1/explain/:node': (body) =>
    withholdItems(body, 'evidence', body.evidence, withholdEvidence),
  'GET /v1/gossip': (body) =>
    withholdItems(body, 'members', body.members, (member) =>
      withholdItems(member, 'facts', member.facts, withholdMetadata),
    ),
}

/** @param body what the route's handler has returned, unless that is an `HttpResponse` */
export function withholdFromBody(route: Route, body: object, query: Query): object | undefined {
  const withhold: Withholding<object>['withhold'] | undefined = PUBLIC_FORMS[route]
  return withhold?.(body, query)
}

export function withholdFromEvent(entry: EmittedEvent): EmittedEvent | undefined {
  const { state, words, isAgentText } = entry.details
  if (entry.event !== 'service.down' || typeof state !== 'string' || typeof words !== 'string')
    return undefined
  if (!hasCheckOutput({ state, words, isAgentText: isAgentText === true })) return undefined
  return { ...entry, details: { ...entry.details, words: WITHHELD } }
}

/** Omits all of `config`, because a setting that is missing from it is unset. */
export function withholdFromRecord<Json extends HasReasons & { readonly config?: object }>(
  json: Json,
): Json | undefined {
  const publicForm = withholdReasons(json)
  const withheld = Object.keys(json.config ?? {}).filter(isCustomSetting)
  if (withheld.length === 0) return publicForm
  return { ...(publicForm ?? json), config: undefined, withheld }
}

interface ReasonJson {
  readonly code?: string | null | undefined
  readonly values?: object | null | undefined
}

interface HasReasons {
  readonly reasons?: readonly ReasonJson[] | undefined
}

function withholdReasons<Json extends HasReasons>(json: Json): Json | undefined {
  return withholdItems(json, 'reasons', json.reasons ?? [], (reason) =>
    reason.code === 'app-setting.set'
      ? { ...reason, values: { ...reason.values, value: undefined, withheld: true } }
      : undefined,
  )
}

/** A caller that has not asked for a partial list would take a missing setting for unset. */
function withholdSettings(body: Body<'GET /v1/config'>, { partial }: Query): object | undefined {
  const withheld = body.settings.map(({ name }) => name).filter(isCustomSetting)
  if (withheld.length === 0) return undefined
  const settings = body.settings.filter(({ name }) => !isCustomSetting(name))
  if (partial === 'true') return { ...body, settings, withheld }
  const message =
    "The application settings are withheld. Without API tokens, only root and the agent's user see them."
  const next = msg`Call the API as the agent's user, or with an API token. For the other settings,
    add ?partial=true, or run ${command('config get')}.`
  return errorResponse(403, 'token.role', message, next)
}

interface FindingTexts {
  readonly code: string
  readonly node?: string | undefined
  readonly what: string
  readonly evidence?: object | undefined
}

export function withholdFinding(finding: FindingTexts): object | undefined {
  const { code, node, what, evidence = {} } = finding
  if (code !== 'service.failing') return undefined
  // A long finding is gossiped without its evidence, or with its text cut off.
  const output = 'output' in evidence ? String(evidence.output) : undefined
  const isAgentText = 'isAgentText' in evidence && evidence.isAgentText === true
  if (output !== undefined && !isCheckOutput(output, { isAgentText })) return undefined
  const start =
    output !== undefined && what.endsWith(output) ? what.slice(0, -output.length) : `${node}: `
  return { ...finding, what: start + WITHHELD, evidence: { ...evidence, output: WITHHELD } }
}

function withholdEvidence(
  entry: Body<'GET /v1/explain/:node'>['evidence'][number],
): object | undefined {
  const { detail, output } = entry
  if (output === undefined) return undefined
  return { ...entry, detail: detail.slice(0, -output.length) + WITHHELD, output: WITHHELD }
}

/** Whether a metadata value holds a private text, by key. */
const PRIVATE_METADATA = new Map<string, (value: Uint8Array) => boolean>([
  [
    REQUESTS_METADATA_KEY,
    (value) =>
      decodeChangeRequests(value)?.some(
        ({ change }) => change.kind === 'configure' && isCustomSetting(change.name),
      ) ?? true,
  ],
  [FINDINGS_METADATA_KEY, (value) => decodeFindings(value).some((each) => withholdFinding(each))],
  [
    UNHEALTHY_SERVICES_METADATA_KEY,
    (value) => {
      const { unhealthy, checks } = decodeServiceHealth(value)
      return (
        unhealthy.some(hasCheckOutput) || checks.some((each) => isCheckOutput(each.output, each))
      )
    },
  ],
])

type MetadataEntry = Body<'GET /v1/gossip'>['members'][number]['facts'][number]

function withholdMetadata({ text, base64 = '', ...summary }: MetadataEntry): object | undefined {
  const isPrivate = PRIVATE_METADATA.get(summary.key)?.(
    text === undefined ? Buffer.from(base64, 'base64') : Buffer.from(text),
  )
  return isPrivate === true ? { ...summary, withheld: true } : undefined
}

/** Replaces the items of `parent[field]` that have a public form. */
function withholdItems<Parent extends object, Item>(
  parent: Parent,
  field: string,
  items: readonly Item[],
  withhold: (item: Item) => object | undefined,
): Parent | undefined {
  const forms = items.map((item) => withhold(item))
  if (forms.every((form) => form === undefined)) return undefined
  return { ...parent, [field]: forms.map((form, index) => form ?? items[index]) }
}
