/** The limits on the number and size of one agent's services. */
import { OperatorError } from '../../../agent/failure.ts'
import { utf8Length } from '../../../base/utf8.ts'
import { MAX_METADATA_VALUE_BYTES } from '../../../gossip/wire/member-update.ts'
import {
  canPublishServices,
  type PublishedService,
} from '../../../reports/metadata/service-metadata.ts'
import { MAX_SERVICE_TEXT_BYTES, MAX_SERVICES } from '../../../reports/metadata/service-codecs.ts'

/**
 * @param quota the bytes of metadata that the agent may publish
 * @throws {OperatorError} services.id, services.full
 */
export function checkServiceLimits(
  added: PublishedService,
  existing: readonly PublishedService[],
  quota: number,
): void {
  const { id, name } = added
  const budget = getMetadataBudget(quota)
  if (utf8Length(id) > MAX_SERVICE_TEXT_BYTES)
    throw new OperatorError(
      'services.id',
      `The ID of service ${name} has ${utf8Length(id)} bytes; the limit is ${MAX_SERVICE_TEXT_BYTES}.`,
      'Use a shorter ID.',
    )
  const others = existing.filter((service) => service.id !== id)
  if (!canPublishServices([...others, added], budget))
    throw new OperatorError(
      'services.full',
      `Cannot register service ${id}: the limit per agent is ` +
        `${MAX_SERVICES} services and ${budget / 1024} KiB.`,
      'Shorten the tags and metadata of services, or deregister unused ones.',
    )
}

/**
 * Half of the metadata quota is for definitions and half for health, so that a failure can always
 * be published.
 */
export function getMetadataBudget(quota: number): number {
  return Math.min(MAX_METADATA_VALUE_BYTES, Math.floor(quota / 1024) * 512)
}
