/* The modes of the driver besides the line protocol. Each function returns the exit code
 * of the program. */
#ifndef DRIVER_MODES_H
#define DRIVER_MODES_H

/* One case of the exit matrix. */
int run_exit(const char *name, const char *directory);
/* The case `dlclose`, for which the library is loaded a second time, from the driver's folder. */
int run_exit_dlclose(const char *directory);

#endif
