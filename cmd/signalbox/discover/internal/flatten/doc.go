// Package flatten finds the rows and the candidate columns in nested documents.
package flatten
