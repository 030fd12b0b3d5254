/** Bounds what outages cost each node in small and medium clusters. */
import { defineOutageCostTests } from './outage-cost.ts'

defineOutageCostTests(30, 99)
