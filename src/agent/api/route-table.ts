/** Finds the handler of a route, among those of the kernel and of the features. */
import type { Route } from '../../client/routes.js'
import type { AgentSources, Feature, RouteSet } from '../feature.js'
import type { AccessControl } from './api-security.js'
import { createKernelRoutes } from './handlers.js'
import type { AnyHandler } from './route-handler.js'
import { Throughput } from './throughput.js'

export class RouteTable {
  private readonly sources: AgentSources
  private readonly throughput = new Throughput()
  private readonly handlers: Partial<Record<Route, AnyHandler>> = {}
  /** Bounded by the features. */
  private readonly sets: RouteSet[] = []
  private enabledLoaded: Promise<void> | undefined
  private disabledLoaded: Promise<void> | undefined

  /** @param access undefined if authentication is disabled */
  constructor(sources: AgentSources, access: AccessControl | undefined) {
    this.sources = sources
    this.add(createKernelRoutes(sources, this.throughput, access))
  }

  /** Returns the route's handler if it is loaded already. */
  find(route: Route): AnyHandler | undefined {
    return this.handlers[route]
  }

  /**
   * Loads the handlers of the features that are on and, if none of them has the route, of those
   * that are off. Returns undefined if this build lacks the route's feature.
   */
  async load(route: Route): Promise<AnyHandler | undefined> {
    const { features } = this.sources
    await (this.enabledLoaded ??= this.addFeatures(features.enabled))
    if (this.find(route) === undefined)
      await (this.disabledLoaded ??= features.loadDisabled().then((off) => this.addFeatures(off)))
    return this.find(route)
  }

  /** Ends all streams. */
  close(): void {
    for (const set of this.sets) set.close?.()
  }

  private async addFeatures(features: readonly Feature[]): Promise<void> {
    for (const feature of features)
      for (const set of (await feature.routes?.(this.sources, this.throughput)) ?? []) this.add(set)
  }

  private add(set: RouteSet): void {
    this.sets.push(set)
    Object.assign(this.handlers, set.handlers)
  }
}
