/*
 * A network path between the two TUN devices `end0` and `end1`, for kernels without netem:
 * `delay-line ONE_WAY_MICROSECONDS`. It prints a line when the devices exist.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

struct packet {
  struct packet *next;
  long due;
  int to, length;
  char bytes[];
};

static long microseconds(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1000000L + time.tv_nsec / 1000;
}

static int open_device(const char *name) {
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
  strcpy(request.ifr_name, name);
  int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (fd >= 0 && ioctl(fd, TUNSETIFF, &request) == 0) return fd;
  perror(name);
  exit(1);
}

int main(int count, char **args) {
  static char bytes[65536];
  long delay = count > 1 ? atol(args[1]) : 0;
  struct pollfd ends[] = {{open_device("end0"), POLLIN, 0}, {open_device("end1"), POLLIN, 0}};
  struct packet *first = NULL, *last = NULL;
  puts("ready");
  fflush(stdout);
  for (;;) {
    long wait = first ? first->due - microseconds() : 500000;
    ppoll(ends, 2, &(struct timespec){0, wait > 0 ? wait * 1000 : 0}, NULL);
    for (int from = 0, length; from < 2; from++) {
      while ((length = read(ends[from].fd, bytes, sizeof bytes)) > 0) {
        struct packet *packet = malloc(sizeof *packet + length);
        *packet = (struct packet){NULL, microseconds() + delay, ends[1 - from].fd, length};
        memcpy(packet->bytes, bytes, length);
        if (first) last->next = packet;
        else first = packet;
        last = packet;
      }
    }
    while (first && first->due <= microseconds()) {
      struct packet *packet = first;
      first = packet->next;
      /* A device that is still down refuses the packet, which is then lost. */
      (void)!write(packet->to, packet->bytes, packet->length);
      free(packet);
    }
  }
}
