/**
 * Multiplexes several services over one RPC transport. The method name's prefix before `/` selects
 * the service.
 */
import type { Address } from '../../../../base/machine.ts'
import {
  ServiceRejection,
  UNKNOWN_SERVICE_CODE,
  unknownMethodError,
  unknownStreamError,
  type StreamChunk,
  type Service,
} from '../../../../base/rpc.ts'

export class ServiceRouter implements Service {
  /** Services by prefix; bounded by the number of services in an agent. */
  private readonly services = new Map<string, Partial<Service>>()

  /** @param service may omit the request handler or the stream handler */
  add(prefix: string, service: Partial<Service>): void {
    this.services.set(prefix, service)
  }

  /** Handles a request, by passing it to the service that the method name selects. */
  answer(method: string, body: Uint8Array, caller: Address): Promise<Uint8Array> {
    const service = this.findService(method)
    if (service === undefined) return Promise.reject(unknownServiceError(method))
    return service.answer?.(method, body, caller) ?? Promise.reject(unknownMethodError(method))
  }

  stream(
    method: string,
    body: Uint8Array,
    resumePosition: Uint8Array,
    caller: Address,
  ): AsyncIterable<StreamChunk> {
    const service = this.findService(method)
    if (service === undefined) throw unknownServiceError(method)
    if (service.stream === undefined) throw unknownStreamError(method)
    return service.stream(method, body, resumePosition, caller)
  }

  private findService(method: string): Partial<Service> | undefined {
    return this.services.get(method.slice(0, method.indexOf('/')))
  }
}

/** Peers recognize this error by the start of its text, so that must not be reworded. */
function unknownServiceError(method: string): ServiceRejection {
  const message = `this node knows no ${method}: is it of another version, or without --kv?`
  return new ServiceRejection(UNKNOWN_SERVICE_CODE, message)
}
