/** Bounds what outages cost each node in small and medium clusters. */
import { defineOutageCostTests } from './outage-cost.js'

defineOutageCostTests(30, 99)
