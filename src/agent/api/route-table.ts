/** Finds the handler of a route, among those of the kernel and of the features. */
import type { Route } from '../../client/api/routes.ts'
import type { AgentSources, Feature, RouteSet } from '../feature.ts'
import type { AccessRules } from './api-security.ts'
import { createKernelRoutes } from './handlers.ts'
import type { AnyHandler } from './route-handler.ts'

export class RouteTable {
  private readonly sources: AgentSources
  private readonly handlers: Partial<Record<Route, AnyHandler>> = {}
  /** Bounded by the features. */
  private readonly sets: RouteSet[] = []
  private disabledLoaded: Promise<void> | undefined

  constructor(sources: AgentSources, rules: AccessRules = {}) {
    this.sources = sources
    this.add(createKernelRoutes(sources, rules))
    this.addFeatures(sources.features.enabled)
  }

  /** Returns the route's handler, unless it belongs to a feature that has not been imported. */
  find(route: Route): AnyHandler | undefined {
    return this.handlers[route]
  }

  /**
   * Like `find`, but first imports the features that are off. Returns undefined if this build lacks
   * the route's feature.
   */
  async load(route: Route): Promise<AnyHandler | undefined> {
    this.disabledLoaded ??= this.sources.features
      .loadDisabled()
      .then((off) => this.addFeatures(off))
    await this.disabledLoaded
    return this.find(route)
  }

  /** Ends all streams. */
  close(): void {
    for (const set of this.sets) set.close?.()
  }

  private addFeatures(features: readonly Feature[]): void {
    for (const feature of features)
      for (const set of feature.routes?.(this.sources) ?? []) this.add(set)
  }

  private add(set: RouteSet): void {
    this.sets.push(set)
    Object.assign(this.handlers, set.handlers)
  }
}
