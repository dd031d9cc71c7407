// Package extend adds new topics and fields to an existing folder, for discover --add.
package extend
