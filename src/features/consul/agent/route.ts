/** The types that the service discovery routes of the Consul-compatible API share. */
import type { HttpResponse } from '../../../agent/api/http-response.ts'
import type { ServiceSources } from '../../services/agent/services.ts'
import type { ConsulCall } from './call.ts'
import type { FieldValues } from './field-reader.ts'
import type { QueryParameter } from './fields.ts'

export interface DiscoverySources extends ServiceSources {
  warn(message: string): void
}

export interface DiscoveryRequest extends DiscoverySources {
  readonly call: ConsulCall
  /** The decoded rest of the path, such as a service's name or ID. */
  readonly argument: string
  readonly getParameter: FieldValues
}

export interface DiscoveryRoute {
  /** The supported query parameters that apply, apart from those common to all routes. */
  readonly parameters: readonly QueryParameter[]
  /** @throws {ConsulError} */
  handle(request: DiscoveryRequest): HttpResponse | Promise<HttpResponse>
}

/** Routes by their path below `/v1/`. A final segment in capitals stands for the argument. */
export type DiscoveryRoutes = Readonly<Record<string, DiscoveryRoute>>
