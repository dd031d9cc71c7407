package engine

// FeatureTrustedCAs replicates which CAs each agent trusts.
const FeatureTrustedCAs Feature = 6
