package sqlite

import (
	"database/sql"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"reflect"

	"modernc.org/libc"
	ctypes "modernc.org/libc/sys/types"
	sqlite3 "modernc.org/sqlite/lib"
)

// native calls SQLite's C interface on a connection of the driver, so its statements are part of that connection's
// transaction. Through database/sql, boxing and copying the values of a row costs more than storing it.
//
// The sql.Conn must stay reserved until close, and only one goroutine may use the two.
type native struct {
	tls        *libc.TLS
	db         uintptr // sqlite3*
	statements []*statement
}

// openNative borrows the handle of a connection. The driver has no accessor for it.
func openNative(conn *sql.Conn) (*native, error) {
	n := &native{}
	err := conn.Raw(func(driverConn any) error {
		handle := reflect.ValueOf(driverConn).Elem().FieldByName("db")
		if handle.Kind() != reflect.Uintptr {
			return fmt.Errorf("sqlite: this version of the driver has no handle in %T", driverConn)
		}
		n.db = uintptr(handle.Uint())
		return nil
	})
	if err != nil {
		return nil, err
	}

	n.tls = libc.NewTLS()
	return n, nil
}

// close frees all statements.
func (n *native) close() {
	for _, s := range n.statements {
		sqlite3.Xsqlite3_finalize(n.tls, s.handle) // It only repeats an error that exec has returned.
		libc.Xfree(n.tls, s.buffer)
	}
	n.tls.Close()
}

// nativeError is a result code of SQLite. Its message has the same form as an error of the driver.
type nativeError struct {
	code int
	text string
}

func (e *nativeError) Error() string { return e.text }
func (e *nativeError) Code() int     { return e.code }

var errNoMemory = &nativeError{sqlite3.SQLITE_NOMEM, "out of memory"}

// failure returns an error for the code that the last call returned.
func (n *native) failure(code int32) error {
	text := libc.GoString(sqlite3.Xsqlite3_errstr(n.tls, code))
	if detail := libc.GoString(sqlite3.Xsqlite3_errmsg(n.tls, n.db)); detail != text {
		text += ": " + detail
	}
	return &nativeError{int(code), fmt.Sprintf("%s (%d)", text, code)}
}

// statement is a prepared statement that returns no rows. The caller adds one argument for each parameter, in their
// order, and then calls exec.
type statement struct {
	*native
	handle uintptr // sqlite3_stmt*

	args  []argument
	bytes []byte // the texts and blobs of args, one after the other

	// bound holds the arguments that SQLite has, by parameter. It keeps them from one execution to the next.
	bound []argument

	// buffer is a copy of bytes in C memory, which SQLite reads in place. The race detector forbids that for Go memory.
	buffer     uintptr
	bufferSize int
}

// argument is the value of a parameter.
type argument struct {
	kind  int32 // one of SQLite's five datatypes
	value int64 // an integer, the bits of a float, or the length of a text or blob
}

// prepare compiles a statement, which stays valid until n is closed.
func (n *native) prepare(query string) (*statement, error) {
	text, err := libc.CString(query)
	if err != nil {
		return nil, err
	}
	defer libc.Xfree(n.tls, text)

	const pointerSize = bits.UintSize / 8
	out := n.tls.Alloc(pointerSize)
	defer n.tls.Free(pointerSize)
	if code := sqlite3.Xsqlite3_prepare_v2(n.tls, n.db, text, -1, out, 0); code != sqlite3.SQLITE_OK {
		return nil, n.failure(code)
	}

	s := &statement{native: n, handle: readPointer(libc.GoBytes(out, pointerSize))}
	s.bound = make([]argument, sqlite3.Xsqlite3_bind_parameter_count(n.tls, s.handle))
	n.statements = append(n.statements, s)
	return s, nil
}

// readPointer decodes a C pointer of 32 or 64 bits.
func readPointer(memory []byte) uintptr {
	if len(memory) == 4 {
		return uintptr(binary.NativeEndian.Uint32(memory))
	}
	return uintptr(binary.NativeEndian.Uint64(memory))
}

func (s *statement) addNull() { s.args = append(s.args, argument{kind: sqlite3.SQLITE_NULL}) }

func (s *statement) addInteger(v int64) { s.args = append(s.args, argument{sqlite3.SQLITE_INTEGER, v}) }

func (s *statement) addFloat(v float64) {
	s.args = append(s.args, argument{sqlite3.SQLITE_FLOAT, int64(math.Float64bits(v))})
}

func (s *statement) addText(v string) { s.addAppended(sqlite3.SQLITE_TEXT, append(s.bytes, v...)) }

func (s *statement) addBlob(v []byte) { s.addAppended(sqlite3.SQLITE_BLOB, append(s.bytes, v...)) }

// addAppended adds the text or blob that the caller has appended to s.bytes.
func (s *statement) addAppended(kind int32, bytes []byte) {
	s.args = append(s.args, argument{kind, int64(len(bytes) - len(s.bytes))})
	s.bytes = bytes
}

// add adds a result of sqlValue.
func (s *statement) add(value any) {
	switch v := value.(type) {
	case nil:
		s.addNull()
	case int64:
		s.addInteger(v)
	case float64:
		s.addFloat(v)
	case []byte:
		s.addBlob(v)
	default:
		s.addText(v.(string))
	}
}

// exec runs the statement with the arguments that were added, and forgets them.
func (s *statement) exec() error {
	// Each call below takes this lock, which is cheaper for a caller that already holds it.
	lock := sqlite3.Xsqlite3_db_mutex(s.tls, s.db)
	sqlite3.Xsqlite3_mutex_enter(s.tls, lock)
	defer sqlite3.Xsqlite3_mutex_leave(s.tls, lock)

	err := s.bind()
	s.args = s.args[:0]
	s.bytes = s.bytes[:0]
	if err != nil {
		return err
	}

	if code := sqlite3.Xsqlite3_step(s.tls, s.handle); code != sqlite3.SQLITE_DONE {
		err = s.failure(code)
	}
	sqlite3.Xsqlite3_reset(s.tls, s.handle) // It only repeats the error of the step.
	return err
}

// bind passes s.args to SQLite, except for numbers and NULLs that it has already. Every text and blob is bound again,
// because the buffer of the last execution is overwritten or freed.
func (s *statement) bind() error {
	if len(s.args) != len(s.bound) {
		return fmt.Errorf("sqlite: %d arguments for %d parameters", len(s.args), len(s.bound))
	}
	if err := s.fillBuffer(); err != nil {
		return err
	}

	const static = 0 // SQLITE_STATIC
	next := s.buffer
	for i, arg := range s.args {
		parameter := int32(i + 1)
		var code int32
		switch {
		case arg.kind == sqlite3.SQLITE_TEXT:
			code = sqlite3.Xsqlite3_bind_text(s.tls, s.handle, parameter, next, int32(arg.value), static)
			next += uintptr(arg.value)
		case arg.kind == sqlite3.SQLITE_BLOB:
			code = sqlite3.Xsqlite3_bind_blob(s.tls, s.handle, parameter, next, int32(arg.value), static)
			next += uintptr(arg.value)
		case arg == s.bound[i]:
			continue
		case arg.kind == sqlite3.SQLITE_INTEGER:
			code = sqlite3.Xsqlite3_bind_int64(s.tls, s.handle, parameter, arg.value)
		case arg.kind == sqlite3.SQLITE_FLOAT:
			code = sqlite3.Xsqlite3_bind_double(s.tls, s.handle, parameter, math.Float64frombits(uint64(arg.value)))
		default:
			code = sqlite3.Xsqlite3_bind_null(s.tls, s.handle, parameter)
		}
		s.bound[i] = arg
		if code != sqlite3.SQLITE_OK {
			return s.failure(code)
		}
	}
	return nil
}

// fillBuffer copies s.bytes to C memory. It allocates even for no bytes, because an empty text at address 0 is NULL.
func (s *statement) fillBuffer() error {
	if len(s.bytes) >= s.bufferSize {
		size := cap(s.bytes) + 1
		larger := libc.Xmalloc(s.tls, ctypes.Size_t(size))
		if larger == 0 {
			return errNoMemory
		}
		libc.Xfree(s.tls, s.buffer)
		s.buffer = larger
		s.bufferSize = size
	}

	copy(libc.GoBytes(s.buffer, s.bufferSize), s.bytes)
	return nil
}
