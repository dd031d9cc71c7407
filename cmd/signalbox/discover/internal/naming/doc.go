// Package naming builds and names columns, for the columns and pivot stages.
package naming
