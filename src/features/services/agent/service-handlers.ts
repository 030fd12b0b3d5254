/** The `/v1/services` routes: list, register and deregister services, and report their health. */
import { joinAddress } from '../../../base/address.ts'
import { formatList } from '../../../base/text/format-list.ts'
import { command, msg } from '../../../base/text/message.ts'
import type { ServiceInstance } from '../../../reports/service-instances.ts'
import { OperatorError } from '../../../agent/failure.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import type { Handlers } from '../../../agent/api/route-handler.ts'
import { errorResponse, unsynchronizedResponse } from '../../../agent/api/error-response.ts'
import type { ServiceSources } from './services.ts'

type ServiceRoute = Extract<keyof Handlers, `${string} /v1/services${string}`>

export function createServiceHandlers(services: ServiceSources): Pick<Handlers, ServiceRoute> {
  const respondIfFound = (isFound: boolean, id: string): HttpResponse => {
    if (isFound) return new HttpResponse(204)
    const { catalogue } = services
    const local = catalogue.getInstances(id).filter(({ node }) => node === catalogue.self.node)
    const candidates = local.map((each) => each.id)
    const next =
      candidates.length === 0
        ? msg`Find the service's ID and node with ${command('services --json')}, then send the
          request to that node's agent.`
        : `Did you mean ${formatList(candidates, 'or')}?`
    const message = `Service ${id} is not registered with this agent.`
    return errorResponse(404, 'service.unknown', message, next)
  }
  return {
    'GET /v1/services': async ({ query: { name, tag } }) => {
      const { catalogue } = services
      if (!catalogue.isComplete) await catalogue.warmedUp
      const find = () =>
        (name === undefined ? catalogue.all : catalogue.getInstances(name)).filter(
          ({ tags }) => tag === undefined || tags.includes(tag),
        )
      await catalogue.awaitRejoin(() => name === undefined || find().length === 0)
      const found = find()
      // A list of the whole cluster with only this agent's instances says that all others are gone.
      const isDenial = !found.some(({ node }) => name !== undefined || node !== catalogue.self.node)
      if (isDenial && !catalogue.isComplete) return unsynchronizedResponse('the services')
      return { services: found.map(toServiceEntry) }
    },
    'PUT /v1/services/:id': async ({ params: { id }, body }) => {
      try {
        await services.local.verifyCheckTargets(body)
        services.local.add(id, body)
        return new HttpResponse(204)
      } catch (error) {
        if (!(error instanceof OperatorError)) throw error
        const { code, unrendered } = error
        const { message, next } = unrendered
        return errorResponse(code === 'services.full' ? 413 : 400, code, message, next)
      }
    },
    'DELETE /v1/services/:id': ({ params: { id } }) =>
      respondIfFound(services.local.remove(id), id),
    'PUT /v1/services/:id/health': ({ params: { id }, body: { state, words } }) =>
      respondIfFound(services.local.reportStatus(id, state, words), id),
  }
}

function toServiceEntry(instance: ServiceInstance) {
  const { id, name, tags, state, words, isAgentText, node, hostId, dc, rack } = instance
  const address = joinAddress(instance.host, instance.port)
  const texts = Object.fromEntries(instance.texts)
  return { id, name, tags, state, words, isAgentText, node, hostId, dc, rack, address, texts }
}
