// Package clustersim is a seeded simulation of a whole installation: three nodes with real Raft, history and SQLite,
// two agents and two buses on links that fail, in one process on loopback.
// Run it with make sim SEED=7, or SEED=1-100.
//
// The seed fixes the operations and the readings, but not the interleaving of threads. After every operation, the
// queries and results.db of every node are compared with a model that shares no code with the engine.
//
// To add an operation, write a method that acts on the cluster and updates the model, and list it in operations
// (operations_test.go). Draw random numbers only from sim.rand, and never depending on what the cluster answered.
package clustersim
