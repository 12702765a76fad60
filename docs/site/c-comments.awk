# Turns the plain comments of a C header into Doxygen's. The first one keeps its layout.
NR == 1 { print "/// @file\n/// @details\n/// @verbatim"; opening = 1; next }
opening && !/^\/\// { print "/// @endverbatim"; opening = 0 }
/^ *\/\// { sub(/\/\//, "///") }
{ print }
