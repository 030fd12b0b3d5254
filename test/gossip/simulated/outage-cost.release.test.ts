/** Bounds what outages cost each node in a large cluster. */
import { defineOutageCostTests } from './outage-cost.ts'

defineOutageCostTests(270)
