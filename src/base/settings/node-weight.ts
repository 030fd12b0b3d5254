/**
 * The weights that an operator can give a node. A node with the default number of tokens has the
 * weight 1, and one with the most tokens has the highest.
 */
export const MIN_NODE_WEIGHT = 0.01
export const MAX_NODE_WEIGHT = 64
