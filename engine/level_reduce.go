package engine

// FeatureReduce adds the key reduce to agent configs, and lets watermarks and rules allow for the time that an agent's
// SQL holds rows back.
const FeatureReduce Feature = 6
